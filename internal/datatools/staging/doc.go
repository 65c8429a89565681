// Package staging loads a collection that is too large for one command, so that no client sees a part of it.
//
// The members are sorted in the order of the store's pages (Buffer), written to a temporary key in batches,
// and renamed (Load). The temporary name depends only on the key, so a repeated run removes what an
// interrupted one has left. The temporary key also has a TTL, in case there is no such run.
//
// A batch is never repeated, because that would double the elements of a list: after a failure the load
// starts again. Every reply is compared with the expected count, which reveals a late batch of an earlier
// attempt, and the eviction or expiry of the temporary key.
//
// A string that is too long for one argument is loaded in the same way, with SETRANGE.
//
// The tools learn the store's limits for arguments and strings from DS FORMAT. The loss of a temporary string shows
// only in its missing TTL, because SETRANGE recreates it with the expected length.
//
// An export to RDB uses a Buffer too, to count members and to order the rows of a stream (stream_order.go).
package staging
