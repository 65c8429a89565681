// Package client provides a Go client for DistributedStorage.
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
// # Blocking and asynchronous calls
//
// A [Client] is bound to one database and talks to one router at a time. It has two styles of call,
// which can be mixed:
//
//   - Blocking calls take a context and return the reply: [Client.Set], [Client.Fetch],
//     [Client.Delete], [Client.List], conditional writes such as [Client.SetIfAbsent], and
//     [Client.Do] for any other command.
//   - Asynchronous calls queue a command and return immediately: [Client.SendSet], [Client.SendGet]
//     and [Client.SendGetKeys]. Replies to reads are held in the client's reply buffer. [Client.Get]
//     and [Client.Keys] poll that buffer, and [Client.Wait] and [Client.WaitKeys] block on it.
//     [Client.Settle] waits for all writes.
//
// # Ordering and retries
//
// The router executes the commands of one Client in the order in which they were issued, in either
// style. The client never retries a command. If the reply to a write is lost, the call fails with
// [ErrUnknown] and the application decides whether to repeat it.
//
// If the connection is lost, the client reconnects in the background. Until then, calls fail with
// [ErrNoRouter]; [Client.Start] waits for the new connection.
//
// # Errors
//
// Every error of this package matches [Err] with [errors.Is]. Most also match a more specific error,
// such as [ErrNoKey].
package client
