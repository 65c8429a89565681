// Package hostfs wraps the host's file system to handle the quirks of network and other unusual file
// systems.
//
// Those may interrupt system calls, lack locks, report no size, or not support syncing a directory. This
// package retries interrupted calls, and returns errors that name the cause. It also reads how much of a
// container's memory is left for files and processes, and whether a mount outlasts the container.
package hostfs
