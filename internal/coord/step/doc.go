// Package step defines the interface between the core and its driver.
//
// A step consumes inputs (requests, frames from servers, ticks) and produces effects: bytes to send,
// journal rows to write and events to log. Base holds the state that all parts of the core share: the
// configuration, the clocks and the current step's effects.
package step
