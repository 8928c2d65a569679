// Command small shows that nodes with little memory live, whatever their clients ask for (`make small`). It starts three nodes in
// containers that may use 128 MB each, and puts loads on them one after the other. Then an older version gets the same loads. It has to
// die, or the loads prove nothing.
//
// main.go has the order of events, loads.go and requests.go what clients do, and nodes.go the
// containers. link.go has requests that client libraries would not send, and answers that would not
// fit into this program's memory.
package main
