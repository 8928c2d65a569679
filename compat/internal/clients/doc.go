// Package clients has the clients under test. It knows how each is started, how it is steered to a
// follower, and what it can carry.
//
// Every client is a process of its own. Most are drivers that speak the driver protocol (package
// compat/drivers/protocol). The console tools and kcat are run as they are, with lines of text in
// and out. Both are a Client here, and both write what they do into the history.
//
// kinds.go is the list: every client of drivers.Clients, where one with a driver is added, and the
// tools. client.go is what a scenario sees, and driver.go and tool.go are the two ways to be one.
// console.go and kcat.go say how those tools are called and read.
package clients
