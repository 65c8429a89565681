package router

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// past is what the page shows of the last minutes. It has no timer, so that an idle store sleeps: it is
// noted when the core looks at the clock anyway.
type past struct {
	sync.Mutex
	points []health.Point // the latest last
	news   []health.News  // likewise
	last   respserver.Stats
}

const (
	pastMillis = 5 * 60 * 1000
	mostNews   = 30
)

// note adds a point, once a second at most.
func (p *past) note(now int64, ask func() respserver.Stats) {
	p.Lock()
	defer p.Unlock()
	var before int64
	if n := len(p.points); n > 0 {
		before = p.points[n-1].At
	}
	if now < before+1000 {
		return
	}
	stats := ask()
	point := health.Point{At: now, Clients: stats.Clients, Hits: -1}
	if seconds := float64(now-before) / 1000; before > 0 {
		point.Commands = float64(max(0, stats.Commands-p.last.Commands)) / seconds // it may have been reset
		point.P99 = p99(&stats.Took, &p.last.Took)
		if hits, misses := stats.Hits-p.last.Hits, stats.Misses-p.last.Misses; min(hits, misses) >= 0 && hits+misses > 0 {
			point.Hits = float64(hits) * 100 / float64(hits+misses)
		}
	}
	p.last = stats
	p.points = append(p.points, point)
	p.points = slices.DeleteFunc(p.points, func(old health.Point) bool { return old.At < now-pastMillis })
}

type times = [len(resp.Kinds)]resp.Took

// p99 is the time in milliseconds in which 99 of 100 commands were answered since, as their counts tell it.
func p99(now, before *times) float64 {
	var calls [len(now[0].Calls)]int64
	all := int64(0)
	for kind := range now {
		for i := range calls {
			n := max(0, now[kind].Calls[i]-before[kind].Calls[i])
			calls[i] += n
			all += n
		}
	}
	left := all - all/100
	for i, n := range calls {
		if n >= left && all > 0 {
			micros := float64(int64(1)<<i) * (1 + float64(left)/float64(n)) / 2 // evenly spread in between
			return micros / 1000
		}
		left -= n
	}
	return 0
}

// unworthy are events that say nothing to somebody who looks at the store now and then.
var unworthy = []step.EventKind{step.EventServerReady, step.EventServerBehind, step.EventCollapsed, step.EventDirty, step.EventDiverged, step.EventNothingToAdopt}

// tell notes an event that the log tells everybody, in its words.
func (p *past) tell(now int64, e *step.Event) {
	form := &eventForms[e.Kind]
	if slices.Contains(unworthy, e.Kind) {
		return
	}
	text := strings.Replace(form.message, "server ", fmt.Sprintf("server %d ", e.Server), 1)
	text = strings.Replace(text, "database ", fmt.Sprintf("database %d ", e.DB), 1)
	text = strings.ToUpper(text[:1]) + text[1:]
	p.Lock()
	defer p.Unlock()
	if n := len(p.news); n > 0 && p.news[n-1].Text == text {
		p.news = p.news[:n-1] // it goes on
	} else if n == mostNews {
		p.news = slices.Delete(p.news, 0, 1)
	}
	p.news = append(p.news, health.News{At: now, Text: text})
}

// read fills a report in.
func (p *past) read(to *health.Report, all bool) {
	p.Lock()
	defer p.Unlock()
	if n := len(p.points); n > 0 {
		to.Point = p.points[n-1]
	}
	if all {
		to.Past = slices.Clone(p.points)
	}
	to.News = slices.Clone(p.news)
	slices.Reverse(to.News)
}
