// Package client provides an optional Go client for DistributedStorage: the store speaks the Redis
// protocol, so any Redis library works, such as go-redis or rueidis.
//
// Use this package if you want errors that say whether a failed write may have been applied, a
// guarantee that no command is sent twice, or typed access to the DS administration commands.
//
// Connect with [Dial], write with [Client.Set] or [Client.SetWithTTL], and read with [Client.Fetch]:
//
//	ctx := context.Background()
//	c, err := client.Dial(ctx, "127.0.0.1:6379")
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer c.Close()
//	if err := c.Set(ctx, "greeting", []byte("hello")); err != nil {
//		log.Fatal(err)
//	}
//	greeting, err := c.Fetch(ctx, "greeting") // not Get, which only collects the reply to SendGet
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
