// Package idlegc returns memory to the operating system when a burst of work has ended.
//
// Go collects garbage when the program allocates, and otherwise only every two minutes. An idle process
// would keep the heap of its last burst for that long, and the contents of each sync.Pool for twice as long.
package idlegc
