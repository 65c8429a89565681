// Package orphans does the duty of a container's process 1: it collects the exited processes that it inherits, such
// as the watcher of BusyBox's timeout. Each would otherwise keep its process ID for good.
//
// Rejected: waiting for any child, which would take the exit statuses of dumps from os/exec; an init program in the
// image, which the command of a pod replaces.
package orphans
