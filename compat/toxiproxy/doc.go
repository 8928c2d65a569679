// Command toxiproxy is Shopify's toxiproxy server with two toxics more. All connections over a
// proxy share a link (link.go). toxiproxy's own bandwidth limits each connection for itself, so a
// node with more readers would have a wider link. Hold (hold.go) keeps what connections send and
// lets new ones pass, so that a request arrives long after its client has given it up. main.go
// takes the flags of the original that are used here.
package main
