// Package encode writes the values of RESP2 and RESP3, for the client port, Sentinel and search. Each function appends
// to b and returns the result.
//
// It is separate from respcodec's reader so that pure packages can import it. Its functions are on the path of every
// reply: after a change, check with -gcflags=-m that Header is still inlined.
package encode
