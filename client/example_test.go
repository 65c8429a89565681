package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/embed"
)

// store starts a router and two servers for an example, and waits until they are in sync.
func store(ctx context.Context) (addr string, turnOff func()) {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	router := embed.Router(embed.RouterConfig{Data: filepath.Join(dir, "router"), NumberOfServers: 2})
	if err := router.Start(); err != nil {
		log.Fatal(err)
	}
	var servers []*embed.ServerNode
	for n := range 2 {
		s := embed.Server(embed.ServerConfig{Router: router.ServersAddr(), Number: n, Data: filepath.Join(dir, fmt.Sprint("server-", n))})
		if err := s.Start(); err != nil {
			log.Fatal(err)
		}
		servers = append(servers, s)
	}
	if err := router.AwaitInSync(ctx); err != nil {
		log.Fatal(err)
	}
	return router.ClientsAddr(), func() {
		router.TurnOff()
		for _, s := range servers {
			s.TurnOff()
		}
		os.RemoveAll(dir)
	}
}

// Write a key and read it back.
func Example() {
	addr, turnOff := store(context.Background())
	defer turnOff()

	ctx := context.Background()
	c, err := client.Dial(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Set(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	greeting, err := c.Fetch(ctx, "greeting") // not Get, which only collects the reply to SendGet
	fmt.Printf("%s, %v\n", greeting, err)
	// Output: hello, <nil>
}

// The Send methods return immediately. Replies are buffered in the client until they are collected.
func ExampleClient_SendSet() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	addr, turnOff := store(ctx)
	defer turnOff()

	c, err := client.Dial(ctx, addr, client.Database(1))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	c.SendSet("planet", []byte("Earth"))
	c.SendGet("planet")
	c.SendGet("star")
	c.SendGetKeys()

	planet, err := c.Wait(ctx, "planet")
	fmt.Printf("planet: %s, %v\n", planet, err)
	_, err = c.Wait(ctx, "star")
	fmt.Println("star:", errors.Is(err, client.ErrNoKey))
	keys, err := c.WaitKeys(ctx)
	fmt.Println("keys:", keys, err)
	_, err = c.Get("planet") // already collected by Wait
	fmt.Println("again:", errors.Is(err, client.ErrNotArrived))

	// Output:
	// planet: Earth, <nil>
	// star: true
	// keys: [planet] <nil>
	// again: true
}

// Methods that take a context block until the reply arrives.
func ExampleClient_Set() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	addr, turnOff := store(ctx)
	defer turnOff()

	c, err := client.Dial(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for _, key := range []string{"a", "b"} {
		if err := c.Set(ctx, key, []byte("value of "+key)); err != nil {
			log.Fatal(err)
		}
	}
	value, err := c.Fetch(ctx, "a")
	fmt.Printf("%s, %v\n", value, err)
	keys, err := c.List(ctx)
	slices.Sort(keys)
	fmt.Println(keys, err)
	was, err := c.Delete(ctx, "a")
	fmt.Println(was, err)
	_, err = c.Fetch(ctx, "a")
	fmt.Println(errors.Is(err, client.ErrNoKey), errors.Is(err, client.Err))

	// Output:
	// value of a, <nil>
	// [a b] <nil>
	// true <nil>
	// true true
}

// Write a key that expires.
func ExampleClient_SetWithTTL() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	addr, turnOff := store(ctx)
	defer turnOff()

	c, err := client.Dial(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.SetWithTTL(ctx, "session", []byte("alice"), time.Hour); err != nil {
		log.Fatal(err)
	}
	reply, err := c.Do(ctx, "TTL", "session")
	seconds, _ := reply.(int64)
	fmt.Println((time.Duration(seconds) * time.Second).Round(time.Minute), err)
	// Output: 1h0m0s <nil>
}

// A lock: only one contender acquires it, and only the holder can release it.
func ExampleClient_SetIfAbsent() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	addr, turnOff := store(ctx)
	defer turnOff()

	c, err := client.Dial(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for _, owner := range []string{"one", "two"} {
		taken, err := c.SetIfAbsent(ctx, "lock", []byte(owner), time.Minute)
		fmt.Println(owner, taken, err)
	}
	for _, owner := range []string{"two", "one"} {
		freed, err := c.DeleteIfEqual(ctx, "lock", []byte(owner))
		fmt.Println(owner, freed, err)
	}

	// Output:
	// one true <nil>
	// two false <nil>
	// two false <nil>
	// one true <nil>
}

// Pipeline many writes, then call Settle to learn whether all of them succeeded.
func ExampleClient_Settle() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	addr, turnOff := store(ctx)
	defer turnOff()

	c, err := client.Dial(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for i := range 1000 {
		if err := c.SendSet(fmt.Sprint("key ", i), []byte("value")); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println("stored:", c.Settle(ctx) == nil)

	// Output:
	// stored: true
}

// While no router is reachable, sends fail immediately and the client keeps trying to connect.
func ExampleClient_Start() {
	c := client.New("127.0.0.1:1")
	defer c.TurnOff()
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	fmt.Println(errors.Is(c.Start(ctx), client.ErrNoRouter))
	fmt.Println(errors.Is(c.SendGet("k"), client.ErrNoRouter))

	// Output:
	// true
	// true
}
