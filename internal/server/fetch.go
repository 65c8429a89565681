package server

import (
	"sync"

	"github.com/distributedstorage/ds/internal/server/replica"
)

// fetchers is how many requests read values from the disk at the same time.
const fetchers = 32

// fetching is the requests of a connection that wait for values from the disk. They are read beside the
// reader, so that nobody waits for them but who asked.
type fetching struct {
	waiting   []*replica.Late // for a fetcher
	fetched   []*replica.Late // to be handled again
	count     int             // of all that have no answer yet
	running   int             // fetchers
	answering sync.WaitGroup  // those that are not reading
	over      bool            // nobody waits any more
}

// fetch has the values read that some requests wait for.
func (c *connection) fetch(late []*replica.Late) {
	if len(late) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	f := &c.mu.fetching
	f.waiting = append(f.waiting, late...)
	f.count += len(late)
	for ; f.running < min(fetchers, f.count); f.running++ {
		go c.fetcher()
	}
}

// fetcher reads values until none are waited for.
func (c *connection) fetcher() {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := &c.mu.fetching
	for len(f.waiting) > 0 && !f.over {
		l := f.waiting[0]
		f.waiting = f.waiting[1:]
		c.mu.Unlock()
		l.Run()
		c.mu.Lock()
		f.fetched = append(f.fetched, l)
		if len(f.fetched) > 1 || f.over {
			continue // whoever was first answers this one too
		}
		f.answering.Add(1)
		c.mu.Unlock()
		c.answerFetched()
		f.answering.Done()
		c.mu.Lock()
	}
	f.running--
}

// answerFetched handles those requests again whose values were read by the time that it can.
func (c *connection) answerFetched() {
	var answers replica.Answers
	c.s.using.Lock()
	c.mu.Lock()
	f := &c.mu.fetching
	list := f.fetched
	f.fetched = nil
	f.count -= len(list)
	c.mu.Unlock()
	for _, l := range list {
		c.session.Again(l, &answers)
	}
	late := c.session.Late()
	c.s.using.Unlock()
	c.fetch(late)
	c.pass(&answers)
}

// endFetching is called when the reader has ended. Values that are still being read are not waited for:
// that may take for ever.
func (c *connection) endFetching() {
	c.mu.Lock()
	f := &c.mu.fetching
	f.over = true
	c.mu.Unlock()
	f.answering.Wait()
}
