package node

import (
	"context"
	"errors"
	"fmt"
	stdlog "log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// web is the node's HTTP server. It answers as soon as the address is taken. Reading a large log
// takes seconds. Whoever asks meanwhile whether the process lives must be told so, or it is killed
// and begins again.
type web struct {
	server  http.Server
	handler atomic.Pointer[http.Handler]
	ended   chan struct{} // closed when nothing is served any more, for the reason err
	err     error
}

func serveWeb(l net.Listener, log *slog.Logger) *web {
	w := &web{ended: make(chan struct{})}
	w.answer(recovering())
	w.server = http.Server{ReadHeaderTimeout: 5 * time.Second, ErrorLog: stdlog.New(&complaints{log: log}, "", 0),
		Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { (*w.handler.Load()).ServeHTTP(rw, r) })}
	go func() {
		w.err = w.server.Serve(l)
		close(w.ended)
	}()
	return w
}

// answer has h answer from now on.
func (w *web) answer(h http.Handler) { w.handler.Store(&h) }

func (w *web) close() error {
	err := w.server.Close()
	<-w.ended
	if errors.Is(w.err, http.ErrServerClosed) {
		return err
	}
	return errors.Join(err, w.err)
}

// recovering answers while the node's data is read.
func recovering() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health/live", live)
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "this node is reading its log", http.StatusServiceUnavailable)
	})
	return mux
}

func live(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }

// complaints takes what net/http has to say of clients, mostly that their TLS handshake has failed.
// They try again and again, so one of their errors in complainAgain is a warning.
type complaints struct {
	log *slog.Logger

	mu     sync.Mutex // guards the following
	warned time.Time
}

const complainAgain = 10 * time.Second

// Write takes one line.
func (c *complaints) Write(line []byte) (int, error) {
	text, level := strings.TrimSpace(string(line)), slog.LevelDebug
	c.mu.Lock()
	defer c.mu.Unlock()
	// Who only looks whether the port is open leaves an EOF.
	if now := time.Now(); now.Sub(c.warned) >= complainAgain && !strings.HasSuffix(text, ": EOF") {
		c.warned, level = now, slog.LevelWarn
	}
	c.log.Log(context.Background(), level, "a client of --http-addr was not served", "err", text)
	return len(line), nil
}
