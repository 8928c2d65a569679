package overview

import (
	"embed"
	"io/fs"
	"net/http"
)

//go:embed page
var files embed.FS

// policy lets the page load its own files and ask its own node, and nothing else. So what a topic
// or a client is called can do nothing there.
const policy = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Page serves the operator's page at / and its files beside it.
func Page(mux *http.ServeMux) {
	own, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // the files are in the program
	}
	serve := http.FileServerFS(own)
	for _, path := range []string{"GET /{$}", "GET /page.css", "GET /page.js", "GET /icon.svg"} {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h.Set("Content-Security-Policy", policy)
			h.Set("X-Content-Type-Options", "nosniff")
			h.Set("Referrer-Policy", "no-referrer")
			h.Set("Cache-Control", "no-cache")
			serve.ServeHTTP(w, r)
		})
	}
}
