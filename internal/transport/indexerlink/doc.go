// Package indexerlink connects a router with its indexer, the child process that answers FT.*.
//
// The link is one socket that the child inherits, so there is no file or port to protect. It carries the commands
// of all clients at once. The router's end is a Parent, and the indexer's end is a Child.
//
// A frame has a kind (1 byte), the ID of a request (8 bytes), the length of its body (4 bytes), and the body:
//
//	router to indexer   request   a client's command
//	                    fetch     the client is ready for the next slice of a reply
//	                    cancel    the client has left; nothing more is expected for this request
//	indexer to router   slice     the next SliceBytes of a reply, whose rest the indexer keeps until it is fetched
//	                    reply     a short reply or the end of a long one, as the client gets it
//	                    abort     the indexer has dropped the rest of a reply
//	                    status    a Status, which is also the sign of life
//	                    hold      the prefixes whose heavy writers should wait, or none to end that
//
// The router always reads the link. A long reply waits in the indexer, so a client that does not read delays no
// other. Both ends come from one installation, so the format has no version.
package indexerlink
