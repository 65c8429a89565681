package main

import (
	"cmp"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/distributedstorage/ds/internal/sys/heaproom"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	bytesize "github.com/distributedstorage/ds/internal/sys/size"
)

// sharedPart is the fraction of the memory limit that a tool takes beside a store. With its runtime, the process
// then needs about an eighth.
const sharedPart = 10

// heavyCommands move values in or out of the store.
var heavyCommands = []string{"backup", "restore", "copy"}

// takeMemoryShare sets the Go runtime's memory limit for a command. The buffers of the data tools follow that limit.
func takeMemoryShare(command string) {
	if command == "dev" { // it is the store
		return
	}
	declared, _ := bytesize.Parse(os.Getenv(hostfs.MemoryLimitVariable)) // the store reports an invalid one
	published := hostfs.FindPublishedLimit()
	declared = cmp.Or(declared, published)
	hostfs.DeclareMemoryLimit(declared)
	limit := hostfs.FindMemoryLimit(declared)
	isShared := stopsWithStdin() || published > 0
	if isShared {
		hostfs.MarkAsTool(isRoutersChild() || slices.Contains(heavyCommands, command))
		hostfs.DisableCodeReadahead(limit.Bytes)
		runtime.MemProfileRate = 0 // no tool serves a heap profile, whose table takes up to 2 MiB
	}
	if command != "indexer" { // its router gives it a limit
		debug.SetMemoryLimit(countShareBytes(limit.Bytes, debug.SetMemoryLimit(-1), isShared))
	}
}

// countFreeBytes returns the memory that is free in the container, or math.MaxInt64 if that has no limit.
func countFreeBytes() int64 {
	memory, isLimited := heaproom.MeasureContainer()
	if !isLimited {
		return math.MaxInt64
	}
	return memory.Free
}

// countShareBytes returns the part of a memory limit that a command's heap may take. explicit is GOMEMLIMIT, or
// math.MaxInt64.
func countShareBytes(limit, explicit int64, isShared bool) int64 {
	// The other half is for its code, and for its temporary files on their way to the disk.
	alone := limit / 2
	isMeantForStore := isShared && explicit > alone // docker exec inherits the container's variables
	switch {
	case explicit != math.MaxInt64 && !isMeantForStore:
		return explicit
	case isShared:
		return limit / sharedPart
	}
	return alone
}
