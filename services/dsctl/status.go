package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

type statusCmd struct {
	Ops string `help:"Address of the router's ops port, or a comma-separated list. Default: port 8400 of the host in --addr, if --addr uses port 6379." env:"DS_OPS" placeholder:"HOST:PORT"`
}

// Run prints the store's health report.
func (c *statusCmd) Run(s *session) error {
	if c.Ops == "" {
		var usual bool
		if c.Ops, usual = defaultOpsAddr(s.cli.Addr); !usual {
			return fmt.Errorf("status needs the ops port of the router at %s: give its address with --ops or DS_OPS", s.cli.Addr)
		}
	}
	r, err := c.fetchReport(s)
	if err != nil {
		return fmt.Errorf("the router does not respond at %s: start it, or give the address of its ops port with --ops or DS_OPS\n  (%w)", c.Ops, err)
	}
	if r.Level == health.Needy || r.Level == health.Failing {
		s.status = exitNo
	}
	return s.show(r, func() { printStatus(s.out, r) })
}

// defaultOpsAddr derives the ops addresses from client addresses that use the default port. It fails for
// any other client port, since port 8400 of that host may belong to a different store.
func defaultOpsAddr(clients string) (ops string, usual bool) {
	var list []string
	for _, addr := range endpoint.Split(clients) {
		host, usual := strings.CutSuffix(addr, ":6379")
		if !usual {
			return "", false
		}
		list = append(list, host+":8400")
	}
	return strings.Join(list, ","), true
}

// fetchReport returns the report of the first router that responds. The routers share --timeout.
func (c *statusCmd) fetchReport(s *session) (r *health.Report, err error) {
	addrs := endpoint.Split(c.Ops)
	for _, addr := range addrs {
		if r, err = fetchStatus(s.ctx, addr, s.cli.Timeout/time.Duration(len(addrs))); err == nil {
			break
		}
	}
	return r, err
}

func fetchStatus(ctx context.Context, addr string, timeout time.Duration) (r *health.Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+ops.Local(addr)+"/status", nil)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: this port belongs to a server, or to a router of an earlier release", response.Status)
	}
	r = new(health.Report)
	return r, json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(r)
}

func printStatus(out io.Writer, r *health.Report) {
	printProblem(out, r.Say, r.About)
	for _, p := range r.Problems[min(1, len(r.Problems)):] { // the first one is the verdict
		fmt.Fprintln(out)
		printProblem(out, p.Say, p.About)
	}
	for _, w := range r.Warnings {
		fmt.Fprintln(out)
		printProblem(out, "Warning: "+w.Say, w.About)
	}
	p99 := ""
	if r.P99 > 0 {
		p99 = fmt.Sprintf(" · p99 %.1f ms", r.P99)
	}
	fmt.Fprintf(out, "\n%s keys · %s commands per second%s · %s clients\n%s, up %s\n", health.Grouped(r.Keys), health.Grouped(int64(r.Commands+0.5)), p99,
		health.Grouped(int64(r.Clients)), r.Version, health.Span(r.Up))
	if r.Scrub != nil {
		fmt.Fprintln(out, r.Scrub.Describe(r.Now))
	}
	fmt.Fprintln(out)
	printTable(out, func(w io.Writer) {
		fmt.Fprintln(w, "SERVER\tSTATE\tKEYS\tMEMORY\tDISK\tPENDING")
		for i := range r.Servers {
			s := &r.Servers[i]
			keys := unknown
			if s.Keys != nil {
				keys = health.Grouped(*s.Keys)
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", serverLabel(s.Number, s.Zone), stateLabel(s.State), keys, formatOptional(s.Memory, " %"), formatOptional(s.Disk, " %"), health.Grouped(s.Owed))
		}
	})
}

func printProblem(out io.Writer, say, about string) {
	fmt.Fprintf(out, "%s.\n", say)
	for _, line := range wrapText(about, 72) {
		fmt.Fprintln(out, line)
	}
}

// wrapText breaks text into lines of at most width bytes.
func wrapText(text string, width int) (lines []string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+1+len(word) > width {
			lines, line = append(lines, line), ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	return append(lines, line)
}
