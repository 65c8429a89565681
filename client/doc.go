// Package client owns the access of Go programs to a DistributedStorage.
//
//	ctx := context.Background()
//	c := client.New("127.0.0.1:6379")
//	defer c.TurnOff()
//	if err := c.Start(ctx); err != nil {
//		log.Fatal(err)
//	}
//	if err := c.Set(ctx, "greeting", []byte("hello")); err != nil {
//		log.Fatal(err)
//	}
//	greeting, err := c.Fetch(ctx, "greeting")
//	fmt.Printf("%s, %v\n", greeting, err)
//
// A Client speaks to one router at a time (New takes several), about one database. Its calls come in two
// styles, which mix:
//
//   - asynchronous: SendSet, SendGet and SendGetKeys return at once. Answers wait in the client's
//     local store until Get and Keys take them out. Wait and WaitKeys wait for one answer, Settle
//     for all;
//   - with a context: Set, Fetch, Delete, List, and those for locks such as SetIfAbsent, return with
//     the answer.
//
// The router executes what one Client sent in the order in which it was sent, whatever the style.
// Nothing is ever sent twice. If the answer to a write is lost, the error is ErrUnknown, and the
// program decides. A lost connection is opened again in the background; sends meanwhile fail with
// ErrNoRouter.
//
// errors.Is(err, Err) holds for every error of this package. Most are one of the others too.
package client
