package integration

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

const (
	largeClients = 50
	largeBudget  = 192 << 20
	// largeMargin is the memory allowed beyond the budget. Buffers double while they fill, which adds half
	// the budget at worst. One more value may be admitted on its own.
	largeMargin = largeBudget / 2
	// journalTables is the size of the journal's memtables, and journalCopies the copies of a value that a
	// flush needs. On a busy machine servers respond late, so the journal holds values for them.
	journalTables, journalCopies = 2 * 16 << 20, 7
)

// go test -count=1 -v -run TestManyLargeValues ./internal/test/integration [-full]

// Many clients each send a large value at once: 16 MiB, or 64 MiB with -full. The router must stay within
// its budget, keep serving other clients, and store every value.
//
//test:full
func TestManyLargeValues(t *testing.T) {
	size := sized(16<<20, 64<<20)
	if raceEnabled {
		size = 1 << 20 // enough to find races; the budget is tested without the detector
	}
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(value)
	s := startStore(t, binaries, 1, "--max-value=64MiB", "--large-budget="+strconv.Itoa(largeBudget))

	before := s.heap()
	heap := s.watchPeak(50*time.Millisecond, s.heap)
	began, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		s.forEachLargeClient(func(i int, conn net.Conn, in *bufio.Reader) error { return sendLarge(conn, in, i, value) })
	}()
	small, slowest := s.writeSmallValues(done)
	took := time.Since(began)
	s.awaitInSync()
	s.forEachLargeClient(func(i int, conn net.Conn, in *bufio.Reader) error { return readLarge(conn, in, i, value) })
	peak := heap()
	t.Logf("%d values of %d MiB in %v: the router's heap %d MiB before, %d MiB at its peak, the budget %d MiB; %d writes of a neighbour meanwhile, the slowest %v",
		largeClients, len(value)>>20, took.Round(time.Millisecond), before>>20, peak>>20, largeBudget>>20, small, slowest.Round(time.Millisecond))
	if peak-before > largeBudget+largeMargin+journalTables+(1+journalCopies)*len(value) {
		t.Errorf("the router's heap grew by %d MiB", (peak-before)>>20)
	}
	if small < 30 && !raceEnabled {
		t.Errorf("another client completed only %d writes", small)
	}
}

// writeSmallValues writes until done is closed.
func (s *scenario) writeSmallValues(done <-chan struct{}) (writes int, slowest time.Duration) {
	s.Helper()
	for {
		select {
		case <-done:
			return writes, slowest
		default:
		}
		at := time.Now()
		require.NoError(s.T, s.client.Set(s.ctx, "neighbour", "x", 0).Err())
		slowest = max(slowest, time.Since(at))
		writes++
	}
}

// watchPeak takes samples until the returned function is called, which returns the highest.
func (s *scenario) watchPeak(every time.Duration, sample func() int) (stop func() int) {
	highest := 0
	end := load.Background(s.ctx, func(ctx context.Context) {
		for load.Sleep(ctx, every) {
			highest = max(highest, sample())
		}
	})
	s.Cleanup(end) // after a failure
	return func() int { end(); return highest }
}

// With all servers down, the buffer accepts large values up to its capacity. The next write gets BUSY and
// has no effect. The others are replayed when the servers return.
//
//test:full
func TestBufferOfLargeValues(t *testing.T) {
	t.Parallel()
	value := make([]byte, 64<<20)
	_, _ = rand.NewChaCha8([32]byte{2}).Read(value)
	s := startStore(t, binaries, 1, "--max-value=64MiB", "--buffer-cap=200MiB")
	for i, p := range s.Servers {
		p.Kill()
		s.awaitState(i, "away")
	}
	const fit = 3
	for i := range fit + 1 {
		err := s.client.Set(s.ctx, fmt.Sprint("large", i), value[i:], 0).Err()
		if i < fit && err != nil || i == fit && (err == nil || !strings.HasPrefix(err.Error(), "BUSY")) {
			t.Fatalf("value %d: %v", i, err)
		}
	}
	s.start(0, 1, 2)
	s.awaitInSync()
	for i := range fit + 1 {
		got, err := s.client.Get(s.ctx, fmt.Sprint("large", i)).Bytes()
		if i < fit && (err != nil || !bytes.Equal(got, value[i:])) || i == fit && err != redis.Nil {
			t.Errorf("value %d: %d bytes, %v", i, len(got), err)
		}
	}
}

// heap returns the router's heap in use after a garbage collection, in bytes.
func (s *scenario) heap() int {
	s.Helper()
	r, err := http.Get("http://" + s.Ops + "/debug/pprof/heap?gc=1&debug=1")
	if err != nil {
		s.Error(err)
		return 0
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(r.Body)
	m := regexp.MustCompile(`# HeapInuse = (\d+)`).FindSubmatch(text)
	if m == nil {
		s.Errorf("no heap in %.200q", text)
		return 0
	}
	n, _ := strconv.Atoi(string(m[1]))
	return n
}

// forEachLargeClient calls do concurrently, with one connection per client.
func (s *scenario) forEachLargeClient(do func(i int, conn net.Conn, in *bufio.Reader) error) {
	var all sync.WaitGroup
	for i := range largeClients {
		all.Go(func() {
			conn, err := net.Dial("tcp", s.Direct)
			if err != nil {
				s.Error(err)
				return
			}
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(2 * waitTimeout))
			if err := do(i, conn, bufio.NewReader(conn)); err != nil {
				s.Errorf("client %d: %v", i, err)
			}
		})
	}
	all.Wait()
}

// largeParts returns a client's value as its number and a suffix that all clients share.
func largeParts(i int, value []byte) (mark string, rest []byte) {
	mark = fmt.Sprintf("%08d", i)
	return mark, value[len(mark):]
}

func sendLarge(conn net.Conn, in *bufio.Reader, i int, value []byte) error {
	mark, rest := largeParts(i, value)
	key := "large" + mark
	parts := net.Buffers{fmt.Appendf(nil, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s", len(key), key, len(value), mark), rest, []byte("\r\n")}
	if _, err := parts.WriteTo(conn); err != nil {
		return err
	}
	if reply, err := in.ReadString('\n'); err != nil || reply != "+OK\r\n" {
		return fmt.Errorf("answered %q, %v", reply, err)
	}
	return nil
}

func readLarge(conn net.Conn, in *bufio.Reader, i int, value []byte) error {
	mark, rest := largeParts(i, value)
	fmt.Fprintf(conn, "GET large%s\r\n", mark)
	head, err := in.ReadString('\n')
	if err != nil || head != fmt.Sprintf("$%d\r\n", len(value)) {
		return fmt.Errorf("answered %q, %v", head, err)
	}
	buf := make([]byte, 64<<10)
	for n, want := range slices.AppendSeq([][]byte{[]byte(mark)}, slices.Chunk(rest, len(buf))) {
		if _, err := io.ReadFull(in, buf[:len(want)]); err != nil || !bytes.Equal(buf[:len(want)], want) {
			return fmt.Errorf("part %d differs (error: %v)", n, err)
		}
	}
	return nil
}
