package store

import "errors"

// ErrClosed is returned by a store that was closed, or whose volume crashed.
var ErrClosed = errors.New("the store is closed")

// ErrLocked is returned when opening a volume that is already open, in this process or another.
var ErrLocked = errors.New("the volume is in use")

// ErrMemory is returned when opening a volume whose keys exceed the memory limit.
var ErrMemory = errors.New("not enough memory to open the volume")

// ErrDamaged is returned when opening a volume whose record metadata is corrupt.
var ErrDamaged = errors.New("the volume is corrupt")
