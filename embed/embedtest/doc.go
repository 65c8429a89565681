// Package embedtest runs a complete store inside a Go test, with helpers to stop, kill and wipe its router
// and servers.
//
// It is used like miniredis. Any Redis client can connect, and the store is removed when the test ends:
//
//	func TestGreeting(t *testing.T) {
//		store := embedtest.New(t, embed.RouterConfig{})
//		db := redis.NewClient(&redis.Options{Addr: store.Addr()})
//		defer db.Close()
//		db.Set(t.Context(), "greeting", "hello", 0)
//		store.KillServer(1)
//		db.Get(t.Context(), "greeting") // "hello", from a surviving replica
//	}
package embedtest
