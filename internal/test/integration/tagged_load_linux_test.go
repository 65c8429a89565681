package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

const (
	taggedClients    = 96 // connections at a time; with 24, an event loop seldom has a queue
	taggedAssistants = 2  // further connections, which push and publish for the clients
	// commandsPerConn is the least number of commands that a client sends before it ends its connection.
	commandsPerConn = 16
	// One connection in so many reads slowly, or pauses all clients.
	slowEvery, pauseEvery = 16, 25
	// Of every floodEvery connections, one slow reader asks for a flood of replies, and another for one before its end.
	floodEvery = 4 * slowEvery

	stopDelay = 3 * time.Second //lint:duration the test has already failed
)

// clientPort is an address at which a router accepts clients.
type clientPort struct {
	name, address string
	tls           *tls.Config // nil for plaintext
}

// taggedLoad runs the connections of one seed. The seed and a connection's number determine its commands.
type taggedLoad struct {
	seed  uint64
	ports []clientPort

	assists  [taggedAssistants]chan []string
	commands atomic.Int64 // sent by finished connections
	// connecting makes the first clients start together.
	connecting sync.WaitGroup
	// pausing keeps a pause apart from half-closes, whose held commands the router may drop.
	pausing sync.RWMutex

	stop context.CancelFunc
	mu   struct {
		sync.Mutex
		failure error
	}
}

// run runs the given number of client connections, or until one fails.
func (l *taggedLoad) run(ctx context.Context, connections int) error {
	ctx, l.stop = context.WithCancel(ctx)
	defer l.stop()
	var assistants, clients sync.WaitGroup
	l.connecting.Add(taggedClients)
	for id := range l.assists {
		l.assists[id] = make(chan []string, taggedClients)
		assistants.Go(func() {
			l.runConn(ctx, id, l.assistClients)
			for range l.assists[id] { // after a failure, no client may block
			}
		})
	}
	var started atomic.Int64
	started.Store(taggedClients)
	for first := range taggedClients {
		clients.Go(func() {
			l.runConn(ctx, taggedAssistants+first, l.runClient)
			for n := int(started.Add(1)); n <= connections && ctx.Err() == nil; n = int(started.Add(1)) {
				l.runConn(ctx, taggedAssistants+n-1, l.runClient)
			}
		})
	}
	clients.Wait()
	for _, assists := range l.assists {
		close(assists)
	}
	assistants.Wait()
	return l.mu.failure
}

func (l *taggedLoad) runConn(ctx context.Context, id int, use func(*taggedConn) error) {
	ctx, closeConn := context.WithCancel(ctx)
	defer closeConn()
	rng := rand.New(rand.NewPCG(l.seed, uint64(id)))
	model := taggedModel{id: id, rng: rng, subscribed: rng.IntN(3) == 0, streams: rng.IntN(3) == 0}
	c := &taggedConn{taggedModel: model, assists: l.assists[id%taggedAssistants]}
	port := l.ports[rng.IntN(len(l.ports))]
	err := c.connect(ctx, port)
	if id >= taggedAssistants && id < taggedAssistants+taggedClients {
		l.connecting.Done()
	}
	l.connecting.Wait()
	if err == nil {
		err = use(c)
	}
	l.commands.Add(int64(c.seq))
	if err != nil {
		l.recordFailure(fmt.Errorf("seed %d, connection %d (%s), whose pipeline ends with %v:\n\t%w", l.seed, id, port.name, c.last, err))
	}
}

// recordFailure keeps the first failure, and later ones that the stop can't have caused. The stop is delayed,
// because foreign bytes often show only as a protocol error, and another connection may then name their owner.
func (l *taggedLoad) recordFailure(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.failure == nil || errors.Is(err, errForeignBytes) || errors.Is(err, errHang) {
		l.mu.failure = errors.Join(l.mu.failure, err)
	}
	time.AfterFunc(stopDelay, l.stop)
}

// assistClients sends the pushes and messages that clients ask for. Each goes to a new queue or to one subscriber.
func (l *taggedLoad) assistClients(c *taggedConn) error {
	assists := l.assists[c.id]
	for assist := range assists {
		c.add(":1\r\n", assist...)
		for range len(assists) {
			c.add(":1\r\n", <-assists...)
		}
		c.addEcho(c.makePayload(0))
		if err := c.exchange(nil); err != nil {
			return err
		}
	}
	return nil
}

func (l *taggedLoad) runClient(c *taggedConn) error {
	if c.id%slowEvery == 0 {
		if err := c.slowDownReads(); err != nil {
			return err
		}
	}
	c.addSetup()
	for c.seq < commandsPerConn {
		c.addMix(1+c.rng.IntN(2<<c.rng.IntN(8)), true)
		if c.id%floodEvery == slowEvery && c.seq >= commandsPerConn {
			c.addFlood()
		}
		if err := c.exchange(nil); err != nil {
			return err
		}
	}
	if c.id%pauseEvery == 0 {
		if err := l.pauseClients(c); err != nil {
			return err
		}
	}
	return l.endClient(c)
}

func (l *taggedLoad) pauseClients(c *taggedConn) error {
	l.pausing.Lock()
	defer l.pausing.Unlock()
	c.addPause()
	return c.exchange(nil)
}

// endClient sends a last pipeline, and ends the connection by QUIT, half-close or close.
func (l *taggedLoad) endClient(c *taggedConn) error {
	c.addMix(c.rng.IntN(8), false)
	if c.id%floodEvery == 0 {
		c.addFlood()
	}
	c.addCleanup()
	var afterWrite func() error
	switch c.id % 3 {
	case 0:
		c.add("+OK\r\n", "QUIT")
	case 1:
		l.pausing.RLock()
		defer l.pausing.RUnlock()
		afterWrite = c.closeWrite
	default:
		if err := c.exchange(nil); err != nil {
			return err
		}
		c.addMix(1+c.rng.IntN(8), true)
		return c.abandon()
	}
	if err := c.exchange(afterWrite); err != nil {
		return err
	}
	return c.checkEnd()
}
