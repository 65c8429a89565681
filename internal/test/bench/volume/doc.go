//go:build linux

// Package volume gives a target a block device of its own, whose writes the kernel counts. Mounting one needs root,
// loop devices, mkfs.ext4 and mount.
package volume
