// Command applications shows that applications which process exactly once do so while nodes are killed (`make applications`). It
// starts three nodes, feeds an application, kills the node that leads its output, and kills the application. Then it compares what
// each node gives to readers of committed records with what has to be there. The same application, told to process at least once,
// shows what the comparison finds.
//
// Begin with application.go, which has what an application says of itself. trial.go is the order of
// events, faults.go breaks things, and judge.go says what is exact.
package main
