package ops

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// Probe is a program's report on itself. Any goroutine calls its methods, at any time after New, also before
// the program has started.
type Probe interface {
	// Healthy is nil when nothing needs an operator, else the reason. It is a *StartingError while the
	// volume is opened.
	Healthy() error
	// Ready is nil when the program serves, else the reason.
	Ready() error
}

// Answerer is the Probe of a router.
type Answerer interface {
	// Answers is nil if a command sent to this router gets a reply from the leader. It needs no server, and
	// returns within 2 s even if the router is stuck.
	Answers(context.Context) error
	// Leads is nil if this router is the leader.
	Leads() error
	// Serving is nil if this router has its vote and can use it.
	Serving() error
	// CertificateErr is nil unless the TLS certificate for clients has expired.
	CertificateErr() error
}

// check is one condition of a route.
type check func(*http.Request) error

func plain(f func() error) check { return func(*http.Request) error { return f() } }

func excludes(r *http.Request, name string) bool {
	return slices.Contains(r.URL.Query()["exclude"], name)
}

// serveProbes adds the routes that docs/operations.md lists under probes.
func serveProbes(mux *http.ServeMux, probe Probe) {
	const starting, unavailable = http.StatusAccepted, http.StatusServiceUnavailable
	router, ok := probe.(Answerer)
	if !ok {
		mux.HandleFunc("GET /livez", answer(starting))
		mux.HandleFunc("GET /healthz", answer(starting, plain(probe.Healthy)))
		mux.HandleFunc("GET /readyz", answer(unavailable, plain(probe.Ready)))
		return
	}
	// The command comes first on each route, since the other checks would hang on a stuck core.
	answers := func(r *http.Request) error { return router.Answers(r.Context()) }
	answersIfLeader := func(r *http.Request) error {
		if router.Leads() != nil {
			return nil
		}
		return answers(r)
	}
	answersUnlessExcluded := func(r *http.Request) error {
		if excludes(r, "quorum") {
			return answersIfLeader(r)
		}
		return answers(r)
	}
	certificate := func(r *http.Request) error {
		if excludes(r, "certificate") {
			return nil
		}
		return router.CertificateErr()
	}
	mux.HandleFunc("GET /livez", answer(starting, answersIfLeader))
	mux.HandleFunc("GET /healthz", answer(starting, answersUnlessExcluded, plain(probe.Healthy), certificate))
	mux.HandleFunc("GET /readyz", answer(unavailable, answers, plain(probe.Ready)))
	mux.HandleFunc("GET /serving", answer(unavailable, answers, plain(router.Serving)))
	mux.HandleFunc("GET /leads", answer(unavailable, plain(router.Leads), answers))
}

// answer replies 200 "ok" if all checks pass. Else it gives the first reason, with the status 503, or with
// starting while the program opens its volume.
func answer(starting int, checks ...check) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		for _, check := range checks {
			err := check(r)
			if err == nil {
				continue
			}
			status := http.StatusServiceUnavailable
			if errors.As(err, new(*StartingError)) {
				status = starting
			}
			w.WriteHeader(status)
			fmt.Fprintln(w, err)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}
