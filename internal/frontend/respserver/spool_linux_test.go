//go:build !portable

package respserver

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/spooldisk"
	"github.com/distributedstorage/ds/internal/transport/spool"
)

// startSpoolingPort starts a port with small budgets, whose stalls the test checks.
func startSpoolingPort(t *testing.T, disk *spooldisk.Disk) (*Server, *mapEngine, chan Event) {
	events := make(chan Event, 1000)
	s, engine := startPort(t, func(c *Config) {
		disableReaper(c)
		collectEvents(events)(c)
		c.Settings.RequestBytes, c.Settings.ReplyBytes, c.SpoolDisk = 8<<20, 1<<20, disk
		c.MaxOutput, c.MaxPubSubBytes, c.LongestReply, c.Limits.MaxValue = 2<<20, 1<<20, 16<<20, 16<<20
	})
	return s, engine, events
}

func encodeSet(size int) string { return encodeCommand("SET", "k", strings.Repeat("v", size)) }

func encodeMSet(n, size int) string {
	return encodeCommand(strings.Fields("MSET" + strings.Repeat(" k "+strings.Repeat("v", size), n))...)
}

// Uploads that pause have the budget and the overdraft. Commands of any size still run, and no upload is disconnected.
func TestPausedUploadsDelayNoCommand(t *testing.T) {
	for name, upload := range map[string]string{
		"large": encodeSet(1 << 20), "medium": encodeSet(100_000),
		"many short values": encodeMSet(1000, 1000), "many medium values": encodeMSet(20, 30_000),
		"transaction": "MULTI\r\n" + strings.Repeat(encodeSet(100_000), 10),
	} {
		t.Run(name, func(t *testing.T) {
			s, _, _ := startSpoolingPort(t, spooldisk.New(1<<30))
			require.Equal(t, s.requests.mayRead(&openAccount(&s.requests, 8<<20).requestAccount, nextInput{}), true)
			for range 20 {
				dial(t, s).send(upload[:len(upload)-100])
			}
			k, now := dial(t, s), monoMillis()
			for size := 1000; size < 3<<20; size *= 2 {
				k.send(encodeSet(size) + encodeMSet(size/1000, 1000) + "MULTI\r\n" + encodeSet(size) + "EXEC\r\n")
				k.want("+OK", "+OK", "+OK", "+QUEUED", "*1", "+OK")
				checkStalls(s, &now, 1)
			}
			k.expect("MULTI", "+OK")
			k.send(encodeSet(100_000))
			k.want("+QUEUED")
			k.expect("EXEC", "*1", "+OK")
			require.Equal(t, s.ConnCount()-countAborted(s), 21)
			k.conn.Close()
			checkStalls(s, &now, 60)
			require.Eventually(t, "the stall timeout", func() bool {
				checkStalls(s, &now, 1)
				return s.ConnCount() == 0 && s.Stats().SpoolBytes == 0
			})
		})
	}
}

const unreadValueBytes = 12 << 20 // the kernel buffers a part

// leaveValueUnread makes a client request a long value, and waits until its socket is full.
func leaveValueUnread(t *testing.T, s *Server, k *testClient) *Conn {
	_ = k.conn.(*net.TCPConn).SetReadBuffer(128 << 10)
	k.send(encodeSet(unreadValueBytes))
	k.want("+OK")
	k.send("GET k\r\n")
	c := s.connections()[0]
	require.Eventually(t, "a full socket", c.out.AwaitsPeer)
	return c
}

// awaitSpooled makes all of the memory of a connection's output wanted, and waits until it is free.
func awaitSpooled(t *testing.T, c *Conn) {
	c.server.cfg.Engine.(*mapEngine).awaitsMemory.Store(true)
	require.Eventually(t, "the spool", func() bool { return c.outputMemory() == 0 && c.out.AwaitsPeer() })
}

func TestSpooledRepliesAreNoMessages(t *testing.T) {
	s, _, _ := startSpoolingPort(t, spooldisk.New(1<<30))
	k := dial(t, s)
	k.send("HELLO 3\r\nSUBSCRIBE c\r\n")
	for k.line() != "c" {
	}
	k.want(":1")
	awaitSpooled(t, leaveValueUnread(t, s, k))
	dial(t, s).expect("PUBLISH c text", ":1")
	k.want(fmt.Sprint("$", unreadValueBytes), strings.Repeat("v", unreadValueBytes), ">3")
}

// pausedSubscribers are clients of one channel that read only when the test tells them to.
type pausedSubscribers struct {
	server    *Server
	events    chan Event
	clients   []*testClient
	conns     []*Conn
	publisher *testClient
	published int
}

func startPausedSubscribers(t *testing.T, n int, disk *spooldisk.Disk) *pausedSubscribers {
	p := &pausedSubscribers{events: make(chan Event, 1000)}
	p.server, _ = startPort(t, func(c *Config) {
		disableReaper(c)
		collectEvents(p.events)(c)
		c.Settings.ReplyBytes, c.MaxPubSubBytes, c.SpoolDisk = 1<<20, 16<<20, disk
	})
	for range n {
		k := dial(t, p.server)
		_ = k.conn.(*net.TCPConn).SetReadBuffer(128 << 10)
		k.expect("SUBSCRIBE c", "*3", "$9", "subscribe", "$1", "c", ":1")
		p.clients = append(p.clients, k)
	}
	p.conns, p.publisher = p.server.connections(), dial(t, p.server)
	return p
}

const messageBytes = 10_000

func formatMessage(i int) string { return fmt.Sprintf("%0*d", messageBytes, i) }

func (p *pausedSubscribers) publish(bytes int) {
	for range bytes / messageBytes {
		p.publisher.send(encodeCommand("PUBLISH", "c", formatMessage(p.published)))
		p.publisher.line()
		p.published++
	}
}

func (p *pausedSubscribers) wantAllMessages() {
	for _, k := range p.clients {
		for i := range p.published {
			k.want("*3", "$7", "message", "$1", "c", fmt.Sprint("$", messageBytes), formatMessage(i))
		}
	}
}

func TestPausedSubscribersHoldNoMemory(t *testing.T) {
	p := startPausedSubscribers(t, 3, spooldisk.New(1<<30))
	p.publish(12 << 20)
	require.Eventually(t, "the spool", func() bool {
		p.server.closeStalled(monoMillis()) // updates the charges
		return !p.server.replies.overHalf()
	})
	for _, c := range p.conns {
		require.Equal(t, c.keepsReplyMemory(), false)
	}
	p.wantAllMessages()
}

// The reply to a PING does not turn the messages before it into replies.
func TestSpooledMessagesCountAgainstTheirLimit(t *testing.T) {
	p := startPausedSubscribers(t, 1, spooldisk.New(1<<30))
	c := p.conns[0]
	p.publish(15 << 20)
	awaitSpooled(t, c)
	p.clients[0].send("PING\r\n")
	require.Eventually(t, "the reply", func() bool { return c.unwrittenReplyBytes() > 0 })
	p.publish(12 << 20)
	wantClosed(t, p.events, reasonPubSubOutput)
}

func TestSharedMessagesLeaveHalfOfTheSpool(t *testing.T) {
	const limit = 16 << 20
	p := startPausedSubscribers(t, 8, spooldisk.New(4*limit))
	p.publish(12 << 20)
	require.Eventually(t, "the messages' limit", func() bool {
		return !slices.ContainsFunc(p.conns, func(c *Conn) bool { return !c.keepsReplyMemory() })
	})
	if size := p.server.spool.Size(); size < limit/2 || size > limit/2+2*spool.BlockBytes {
		t.Errorf("messages take %d bytes of the spool's %d", size, limit)
	}
	p.wantAllMessages()
	require.Eventually(t, "the release of the messages", func() bool {
		values := &p.server.values
		values.mu.Lock()
		defer values.mu.Unlock()
		return len(values.mu.held) == 0
	})
}

func TestUnreadableSpoolClosesItsClient(t *testing.T) {
	disk := spooldisk.New(1 << 30)
	s, _, events := startSpoolingPort(t, disk)
	k := dial(t, s)
	awaitSpooled(t, leaveValueUnread(t, s, k))
	disk.Corrupts.Store(true)
	k.line()
	got, _ := io.ReadAll(k.in)
	require.Equal(t, strings.Trim(string(got), "v"), "")
	require.Equal(t, (<-events).Kind, EventSpoolFailed)
	wantClosed(t, events, reasonSpoolFailed)
}

// A client gets its reply from memory while the spool's write has not returned.
func TestFrozenSpoolCostsNoConnection(t *testing.T) {
	disk, thawed := spooldisk.New(1<<30), make(chan struct{})
	defer close(thawed)
	disk.BeforeWrite = func() error {
		<-thawed
		return syscall.EIO
	}
	s, engine, _ := startSpoolingPort(t, disk)
	k, other, now := dial(t, s), dial(t, s), monoMillis()
	k.send(encodeSet(1 << 20))
	k.want("+OK")
	k.send(strings.Repeat("GET k\r\n", 30))
	engine.awaitsMemory.Store(true)
	require.Eventually(t, "the write", func() bool { return disk.Writes.Load() > 0 })
	for range 30 {
		other.expect("INCRBY n 0", ":0")
		checkStalls(s, &now, 1)
	}
	for range 30 {
		k.want(fmt.Sprint("$", 1<<20), strings.Repeat("v", 1<<20))
	}
}

func TestPipelineBeyondTheSpoolEndsEarly(t *testing.T) {
	s, _, events := startSpoolingPort(t, spooldisk.New(32<<20))
	k, echo := dial(t, s), encodeCommand("ECHO", strings.Repeat("e", 10_000))
	go func() {
		for err := error(nil); err == nil; {
			_, err = io.WriteString(k.conn, echo)
		}
	}()
	require.Eventually(t, "the disconnection", func() bool { // no check sees a stall of a minute
		s.closeStalled(monoMillis())
		s.closeStalled(monoMillis() + deadlockMillis)
		return s.Stats().Opened == 1 && s.ConnCount() == 0
	})
	e := <-events
	require.Equal(t, e.Kind, EventSpoolFailed)
	for e.Kind == EventSpoolFailed {
		e = <-events
	}
	require.Equal(t, e.Reason, reasonSpoolFull)
}

// Clients that pause in large transactions hold no turn. Others, which await each QUEUED, run at any size.
func TestOpenTransactionsDelayNoTransaction(t *testing.T) {
	s, _, events := startSpoolingPort(t, spooldisk.New(1<<30))
	openAccount(&s.requests, 8<<20)
	queue := func(k *testClient, commands, size int) {
		k.expect("MULTI", "+OK")
		for range commands {
			k.send(encodeSet(size))
			k.want("+QUEUED")
		}
	}
	exec := func(k *testClient, commands int) {
		k.expect("EXEC", append([]string{fmt.Sprint("*", commands)}, slices.Repeat([]string{"+OK"}, commands)...)...)
	}
	var paused []*testClient
	for range 8 {
		paused = append(paused, dial(t, s))
		queue(paused[len(paused)-1], 3, 1<<20)
	}
	light, now := dial(t, s), monoMillis()
	for size := 1000; size < 3<<20; size *= 2 {
		queue(light, 3, size)
		exec(light, 3)
		checkStalls(s, &now, 10)
	}
	queue(light, 20_000, 10)
	exec(light, 20_000)
	require.Eventually(t, "the spool", func() bool { return s.requests.used() == 8<<20 })
	for _, k := range paused[1:] {
		exec(k, 3)
	}
	paused[0].expect("DISCARD", "+OK")
	require.Eventually(t, "an empty spool", func() bool { return s.Stats().SpoolBytes == 0 })
	require.Equal(t, len(events), 0)
}

// Without a spool, only the transaction with the overdraft outgrows the budget.
func TestOpenTransactionsStayBoundedOnAFullDisk(t *testing.T) {
	const clients, commands, size = 10, 40, 100_000
	s, _, _ := startSpoolingPort(t, spooldisk.New(0))
	openAccount(&s.requests, 8<<20)
	for range clients {
		k := dial(t, s)
		go func() { _, _ = io.WriteString(k.conn, "MULTI\r\n"+strings.Repeat(encodeSet(size), commands)) }()
	}
	require.Eventually(t, "the end of all progress", func() bool {
		s.requests.mu.Lock()
		defer s.requests.mu.Unlock()
		holder := s.requests.mu.overdraft
		return len(s.requests.mu.next) == clients-1 && holder.usage.commands == 1+commands
	})
	if used := s.requests.used() - 8<<20; used > commands*size+clients*(1<<19+size) {
		t.Errorf("the transactions take %d bytes", used)
	}
}

// The disk fails when commands have arrived on it. Their transactions keep the grants, or all would end up in memory.
func TestTransactionsStayBoundedWhenTheDiskFails(t *testing.T) {
	const clients, size = 20, 1 << 20
	var fails atomic.Bool
	disk := spooldisk.New(1 << 30)
	disk.BeforeWrite = func() error {
		if fails.Load() {
			return syscall.EIO
		}
		return nil
	}
	s, _ := startPort(t, func(c *Config) {
		disableReaper(c)
		c.Settings.RequestBytes, c.SpoolDisk = 8<<20, disk
	})
	openAccount(&s.requests, 8<<20)
	holdsForAll := func(holds func(*Conn) bool) bool {
		return !slices.ContainsFunc(s.connections(), func(c *Conn) bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return !holds(c)
		})
	}
	upload := strings.TrimSuffix(encodeSet(size), "\r\n")
	var uploaders []*testClient
	for range clients {
		k := dial(t, s)
		k.expect("MULTI", "+OK")
		k.send(upload)
		uploaders = append(uploaders, k)
	}
	require.Eventually(t, "the spool", func() bool {
		return holdsForAll(func(c *Conn) bool {
			return c.received.Load() > int64(len(upload)) && c.mu.spooled.queue.Usage().Memory == 0
		})
	})
	fails.Store(true)
	for _, k := range uploaders {
		k.send("\r\n")
	}
	require.Eventually(t, "the end of all progress", func() bool {
		return holdsForAll(func(c *Conn) bool {
			_, isStuck := c.inspectSpooledTransactionLocked()
			s.requests.mu.Lock()
			defer s.requests.mu.Unlock()
			return c.account.awaitsOverdraft || isStuck && c.account.input.isStuck
		})
	})
	if used := s.requests.used() - 8<<20; used > 4<<20+size+clients*(128<<10) {
		t.Errorf("the transactions take %d bytes", used)
	}
	fails.Store(false)
	for _, k := range uploaders {
		k.want("+QUEUED")
		k.expect("EXEC", "*1", "+OK")
	}
}

// A paused EXEC has no turn, so any number of transactions would return to memory.
func TestPausedTransactionsStayInTheSpool(t *testing.T) {
	s, _, _ := startSpoolingPort(t, spooldisk.New(1<<30))
	openAccount(&s.requests, 8<<20)
	var clients []*testClient
	for range 10 {
		k := dial(t, s)
		k.send("MULTI\r\n" + encodeSet(1<<20))
		k.want("+OK", "+QUEUED")
		clients = append(clients, k)
	}
	require.Eventually(t, "the spool", func() bool { return s.requests.used() == 8<<20 })
	admin := dial(t, s)
	admin.expect("CLIENT PAUSE 1000000 WRITE", "+OK")
	for _, k := range clients {
		k.send("EXEC\r\n")
	}
	require.Eventually(t, "the pause", func() bool { return s.pausedClients() == int64(len(clients)) })
	require.Equal(t, s.requests.used(), 8<<20)
	admin.expect("CLIENT UNPAUSE", "+OK")
	for _, k := range clients {
		k.want("*1", "+OK")
	}
}

func TestPausedCommandsStayInTheSpool(t *testing.T) {
	const writers, size = 30, 1 << 20
	s, _, _ := startSpoolingPort(t, spooldisk.New(1<<30))
	openAccount(&s.requests, 8<<20)
	admin := dial(t, s)
	admin.expect("CLIENT PAUSE 1000000 WRITE", "+OK")
	var clients []*testClient
	for range writers {
		clients = append(clients, dial(t, s))
		clients[len(clients)-1].send(encodeSet(size))
	}
	require.Eventually(t, "the wait for turns", func() bool {
		s.requests.mu.Lock()
		defer s.requests.mu.Unlock()
		return len(s.requests.mu.next)+int(s.pausedClients()) == writers
	})
	if paused := s.pausedClients(); paused > 4 { // three grants and the overdraft
		t.Errorf("%d commands are in memory", paused)
	}
	admin.expect("CLIENT UNPAUSE", "+OK")
	for _, k := range clients {
		k.want("+OK")
	}
}

func TestUnreadableTransactionRunsNoCommand(t *testing.T) {
	disk := spooldisk.New(1 << 30)
	s, _, events := startSpoolingPort(t, disk)
	openAccount(&s.requests, 8<<20)
	k := dial(t, s)
	k.send("MULTI\r\nINCR n\r\n" + encodeSet(1<<20))
	k.want("+OK", "+QUEUED", "+QUEUED")
	require.Eventually(t, "the spool", func() bool { return s.requests.used() == 8<<20 })
	disk.Corrupts.Store(true)
	k.send("INCR n\r\nEXEC\r\n")
	require.Equal(t, (<-events).Kind, EventSpoolFailed)
	wantClosed(t, events, reasonSpoolFailed)
	dial(t, s).expect("INCR n", ":1")
}

// The spool takes no input before a login, so such a client has only a second once another waits for its memory.
func TestPauseBeforeLoginLastsASecond(t *testing.T) {
	s, _, events := startSpoolingPort(t, spooldisk.New(1<<30))
	openAccount(&s.requests, 8<<20)
	waiter, now := dial(t, s), monoMillis()
	waiter.expect("CONFIG SET requirepass secret", "+OK")
	dial(t, s).send(encodeMSet(4, 10_000)[:30_000])
	require.Eventually(t, "the overdraft", func() bool {
		s.requests.mu.Lock()
		defer s.requests.mu.Unlock()
		return s.requests.mu.overdraft != nil
	})
	waiter.send(encodeSet(4 << 20)) // which exceeds the grants
	require.Eventually(t, "the wait", func() bool {
		holder, _ := s.requests.findObstacle()
		return holder != nil
	})
	checkStalls(s, &now, 30)
	require.Equal(t, s.Stats().Opened-int64(s.ConnCount()-countAborted(s)), 1)
	wantClosed(t, events, reasonStalled+reasonPressure)
	waiter.want("+OK")
}
