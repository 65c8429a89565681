package jobs

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/zeebo/xxh3"
)

// The threads of Huey share a pool of connections, and drop a task if their next command for it fails. This file
// recognizes those commands.

const (
	hueyQueue    = "huey.redis.*"
	hueySchedule = "huey.schedule.*"

	// taskHeadBytes bounds the search for a task's ID, which is its first field.
	taskHeadBytes = 512
)

var (
	taskID = regexp.MustCompile(`[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	// A task is revoked under r:ID, and all of its type under rt:NAME. These are fields of a hash, or the ends of keys.
	revocation = regexp.MustCompile(`^(?:huey\.r\.[^:]*\.)?rt?:`)
)

// IsOfHuey reports whether a command's first argument is a key of Huey.
func IsOfHuey(argv [][]byte) bool { return len(argv) > 1 && bytes.HasPrefix(argv[1], []byte("huey.")) }

// IsTaskPush reports whether a command for which IsOfHuey is true adds a task to a queue.
func IsTaskPush(name string, argv [][]byte) bool {
	return (name == "lpush" || name == "zadd") && matches(hueyQueue, argv[1])
}

// IsTaskCheck reports whether a command for which IsOfHuey is true is one with which a worker follows its pop. The
// worker asks whether the task is revoked, or adds it to the schedule.
func IsTaskCheck(name string, argv [][]byte) bool {
	switch name {
	case "zadd":
		return matches(hueySchedule, argv[1])
	case "hmget", "hget", "hexists", "mget", "get", "exists":
		return slices.ContainsFunc(argv[1:], revocation.Match)
	}
	return false
}

// FindTask returns the name of the first task whose ID is in a reply or in arguments. It returns 0 if they show none,
// as when the task is compressed.
func FindTask(texts ...[]byte) Name {
	for _, text := range texts {
		if id := taskID.Find(text[:min(len(text), taskHeadBytes)]); id != nil {
			return Name(xxh3.Hash(id))
		}
	}
	return 0
}
