package ops

import (
	"crypto/sha256"
	_ "embed" // for the page
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

//go:embed page.html
var page string

// maxEventStreams limits the number of status pages that are open at once.
const maxEventStreams = 32

// serveReports adds the status page, its event stream (/events), and the JSON report that dsctl reads
// (/status).
func (s *Server) serveReports(mux *http.ServeMux, r Reporter) {
	_, script, _ := strings.Cut(page, "<script>")
	script, _, _ = strings.Cut(script, "</script>")
	sum := sha256.Sum256([]byte(script))
	policy := "default-src 'none'; connect-src 'self'; img-src data:; style-src 'unsafe-inline'; frame-ancestors 'none'; base-uri 'none'; script-src 'sha256-" +
		base64.StdEncoding.EncodeToString(sum[:]) + "'"
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		h := w.Header()
		h.Set("Content-Type", "text/html; charset=utf-8")
		h.Set("Content-Security-Policy", policy)
		h.Set("Cache-Control", "no-cache") // the page changes with each upgrade
		fmt.Fprint(w, page)
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, request *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(r.Report(request.Context(), false))
	})
	mux.HandleFunc("GET /events", func(w http.ResponseWriter, request *http.Request) {
		defer s.eventStreams.Add(-1)
		if s.eventStreams.Add(1) > maxEventStreams {
			http.Error(w, fmt.Sprintf("too many status pages are open (limit %d): close one", maxEventStreams), http.StatusServiceUnavailable)
			return
		}
		s.streamReports(w, request, r)
	})
}

// streamReports sends a report every second as server-sent events, until the client disconnects. Only the
// first report includes the metrics history.
func (s *Server) streamReports(w http.ResponseWriter, request *http.Request, r Reporter) {
	w.Header().Set("Content-Type", "text/event-stream")
	to, tick := http.NewResponseController(w), time.NewTicker(time.Second)
	defer tick.Stop()
	for history := true; ; history = false {
		text, err := json.Marshal(r.Report(request.Context(), history))
		if err != nil {
			return
		}
		_ = to.SetWriteDeadline(time.Now().Add(readTimeout))
		if _, err := fmt.Fprintf(w, "data: %s\n\n", text); err != nil || to.Flush() != nil {
			return
		}
		select {
		case <-tick.C:
		case <-request.Context().Done():
			return
		}
	}
}
