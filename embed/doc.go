// Package embed runs DistributedStorage routers and servers inside a Go program, for tests or for a
// deployment without containers.
//
// A store consists of one [RouterNode], which accepts Redis clients and orders all writes, and one or more
// servers ([ServerNode]), which hold the replicas. Each has its own data directory. Start them in any order,
// wait with [RouterNode.AwaitInSync], and connect any Redis client to [RouterNode.ClientsAddr].
//
// In a test, [embedtest.New] does all of this in one line. It is used like miniredis, but runs the real
// store, on disk:
//
//	store := embedtest.New(t, embed.RouterConfig{})
//	db := redis.NewClient(&redis.Options{Addr: store.Addr()})
//
// [embedtest.New]: https://pkg.go.dev/github.com/distributedstorage/ds/embed/embedtest#New
package embed
