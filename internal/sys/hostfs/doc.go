// Package hostfs owns the host's files as volumes need them.
//
// Not every host does what a local disk does. A network's file system interrupts calls, and may have
// no locks; others tell no size, or can't sync folders. Here a call is made until it was carried out,
// and an error says what is wrong.
package hostfs
