// Package report is what a run leaves for people and machines. terminal.go prints a live line for
// each cell, and the matrix at the end. results.go and runinfo.go write results.json, and junit.go
// writes junit.xml. Package page makes report.html of these files, with timelines by package
// timeline.
package report
