// Package page makes report.html of a run, one file that opens offline. It uses only what the run
// left in its directory (results.json, history.jsonl, cluster-*/*.log). So the page can be made
// again at any time.
//
// Write (page.go) is the entry. It fills the model that the templates in assets/ show. That has the
// head (head.go), the matrix and each scenario's cells (matrix.go), and the numbers (numbers.go).
// Each violation has a card (card.go) with the bytes (hex.go), and with what the nodes logged
// around that time (nodelog.go). Pictures are package timeline's.
//
// Everything that came from clients, brokers or the disk is untrusted here: it passes html/template's escaping, or
// timeline's.
package page
