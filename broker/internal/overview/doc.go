// Package overview is what an operator sees of the whole cluster, as JSON and as a page.
//
// Each node tells a Part: of itself, and of the partitions and groups whose shards it leads.
// The node that an operator asks gets the parts of all others, and Merge makes a View of them.
// Nobody collects anything between two questions.
//
// Begin with view.go, which is the documented JSON. part.go has what nodes send each other, and
// merge.go puts the parts together. problems.go judges what an operator should be told first.
// page.go serves the page, whose files are in page/.
//
// What must always hold: a number that nobody knows is -1, never 0. The question's limit bounds the
// size of an answer, whatever the size of the cluster.
package overview
