// Command podwriter is the client that `make test-kubernetes` runs in the cluster. It writes numbered keys,
// each until the store acknowledges it and never again, and reads an earlier key after each write. Its HTTP
// port has these routes:
//
//	/report           the progress of each connection, and its longest gap since the last report
//	/check?NAME=N...  how many of the first N keys of connection NAME the store lacks
//	/index?chunks=N   creates an index of N chunks with embeddings, and prints "ok" or an error
//	/search?chunks=N  searches that index, and prints "ok", an error or a wrong reply
package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	initialKeys = 10_000 // so that rebalancing and refilling have data to move
	batchKeys   = 200
	interval    = 20 * time.Millisecond
	timeout     = time.Second
)

func main() {
	name := flag.String("name", "", "prefix of the keys; without it nothing is written")
	url := flag.String("url", "", "the store's Service")
	sentinels := flag.String("sentinels", "", "addresses for a second connection, through Sentinel")
	flag.Parse()
	options, err := redis.ParseURL(*url)
	if err != nil {
		log.Fatal(err)
	}
	options.DialTimeout, options.ReadTimeout, options.DialerRetries, options.MaxRetries = timeout, timeout, 1, -1
	serveSearch(*options)
	service := redis.NewClient(options)
	writers := map[string]*writer{}
	if *name != "" {
		writers[*name+"-service"] = &writer{client: service}
	}
	if *sentinels != "" {
		writers[*name+"-sentinel"] = &writer{client: newSentinelClient(strings.Split(*sentinels, ","), options)}
	}
	for name, w := range writers {
		w.name, w.lastSuccess = name, time.Now()
		go w.run()
	}
	http.HandleFunc("/report", func(w http.ResponseWriter, _ *http.Request) {
		reports := map[string]report{}
		for name, writer := range writers {
			reports[name] = writer.takeReport()
		}
		_ = json.NewEncoder(w).Encode(reports)
	})
	http.HandleFunc("/check", func(w http.ResponseWriter, r *http.Request) {
		missing := map[string]int{}
		for name := range r.URL.Query() {
			count, err := strconv.Atoi(r.FormValue(name))
			for from := 0; from < count && err == nil; from += batchKeys {
				var n int
				n, err = countMissing(r.Context(), service, name, from, min(from+batchKeys, count))
				missing[name] += n
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
		}
		_ = json.NewEncoder(w).Encode(missing)
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}

// newSentinelClient has the settings that docs/examples/go-redis.go.txt recommends.
func newSentinelClient(addresses []string, service *redis.Options) *redis.Client {
	dial := (&net.Dialer{Timeout: timeout}).DialContext
	if service.TLSConfig != nil {
		dial = (&tls.Dialer{NetDialer: &net.Dialer{Timeout: timeout}}).DialContext
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: addresses, Password: service.Password,
		Dialer: dial, DialTimeout: 10 * time.Second, DialerRetries: 1, ReadTimeout: timeout, MaxRetries: -1,
	})
}

func formatKey(name string, n int) string   { return fmt.Sprint(name, ":", n) }
func formatValue(name string, n int) string { return fmt.Sprintf("%s %0100d", name, n) }

// countMissing counts the keys in a range that are absent or have a wrong value.
func countMissing(ctx context.Context, client *redis.Client, name string, from, to int) (missing int, err error) {
	pipe := client.Pipeline()
	var replies []*redis.StringCmd
	for n := from; n < to; n++ {
		replies = append(replies, pipe.Get(ctx, formatKey(name, n)))
	}
	_, _ = pipe.Exec(ctx) // each reply has its error
	for i, reply := range replies {
		if err := reply.Err(); err != nil && !errors.Is(err, redis.Nil) {
			return 0, err
		}
		if reply.Val() != formatValue(name, from+i) {
			missing++
		}
	}
	return missing, nil
}

type report struct {
	Acknowledged int           // keys, since the start
	Missing      int           // reads that did not find an acknowledged key, since the start
	Errors       int           // since the last report
	Gap          time.Duration // the longest time without a successful write and read
}

type writer struct {
	name   string
	client *redis.Client

	mu          sync.Mutex
	report      report
	lastSuccess time.Time
}

func (w *writer) run() {
	ctx, next := context.Background(), 0
	for range time.Tick(interval) {
		end, missing := max(next+1, min(next+batchKeys, initialKeys)), 0
		_, err := w.client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
			for n := next; n < end; n++ {
				pipe.Set(ctx, formatKey(w.name, n), formatValue(w.name, n), 0)
			}
			return nil
		})
		if err == nil {
			next = end
			earlier := rand.N(next)
			missing, err = countMissing(ctx, w.client, w.name, earlier, earlier+1)
		}
		w.record(next, missing, err)
	}
}

func (w *writer) record(acknowledged, missing int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.report.Acknowledged = acknowledged
	w.report.Missing += missing
	if err != nil {
		log.Println(w.name, err)
		w.report.Errors++
		return
	}
	w.report.Gap, w.lastSuccess = max(w.report.Gap, time.Since(w.lastSuccess)), time.Now()
}

func (w *writer) takeReport() report {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.report
	r.Gap = max(r.Gap, time.Since(w.lastSuccess))
	w.report.Errors, w.report.Gap = 0, 0
	return r
}
