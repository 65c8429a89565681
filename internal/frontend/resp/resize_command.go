package resp

import (
	"math/bits"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// resize asks for another number of servers or copies, or how far that has come:
//
//	DS RESIZE [STOP | servers [DUPLICATION copies] [WITHOUT number[,number …]] [PLAN]]
func (h *dsHandler) resize(c *call) {
	ask, wrong := parseResize(c.argv[2:])
	if wrong != "" {
		c.fail(wrong)
		return
	}
	c.submit(step.OpResize, nil).Value = status.AppendResize(nil, ask)
}

func parseResize(argv [][]byte) (ask status.Resize, wrong string) {
	ask.Duplication = status.SameDuplication
	if len(argv) == 0 {
		return ask, ""
	}
	if len(argv) == 1 && command.EqualFold(argv[0], "stop") {
		ask.Do = status.ResizeStop
		return ask, ""
	}
	n, ok := numberUpTo(argv[0], placement.MaxServers)
	if ask.Do, ask.Servers = status.ResizeBegin, uint8(n); !ok || n == 0 {
		return ask, "ERR the number of servers is 1 … " + strconv.Itoa(placement.MaxServers)
	}
	for argv = argv[1:]; len(argv) > 0; {
		switch {
		case command.EqualFold(argv[0], "plan"):
			ask.Do, argv = status.ResizePlan, argv[1:]
			continue
		case len(argv) < 2:
			return ask, command.ErrSyntax
		case command.EqualFold(argv[0], "duplication"):
			if n, ok = numberUpTo(argv[1], placement.MaxCopies-1); !ok {
				return ask, "ERR duplication is 0 … " + strconv.Itoa(placement.MaxCopies-1)
			}
			ask.Duplication = uint8(n)
		case command.EqualFold(argv[0], "without"):
			for server := range strings.SplitSeq(string(argv[1]), ",") {
				if n, ok = numberUpTo([]byte(server), placement.MaxServers-1); !ok {
					return ask, "ERR WITHOUT takes numbers of servers, with commas between them"
				}
				ask.Without |= 1 << n
			}
		default:
			return ask, command.ErrSyntax
		}
		argv = argv[2:]
	}
	return ask, ""
}

func numberUpTo(arg []byte, most int) (n int, ok bool) {
	n, err := strconv.Atoi(string(arg))
	return n, err == nil && 0 <= n && n <= most
}

func appendResizing(b []byte, r *status.Resizing, r3 bool) []byte {
	if r.Refused != "" {
		return appendError(b, "ERR "+r.Refused)
	}
	servers, without := bits.Len64(r.Wish.Servers), []string(nil)
	for n := range servers {
		if r.Wish.Servers>>n&1 == 0 {
			without = append(without, strconv.Itoa(n))
		}
	}
	b = appendMap(b, 8, r3)
	b = appendInt(appendBulkString(b, "servers"), int64(servers))
	b = appendInt(appendBulkString(b, "duplication"), int64(r.Wish.Copies-1))
	b = appendBulkString(appendBulkString(b, "without"), strings.Join(without, ","))
	b = appendBool(appendBulkString(b, "stopped"), r.Stopped)
	b = appendInt(appendBulkString(b, "left"), int64(r.Left))
	b = appendInt(appendBulkString(b, "done"), int64(r.Moved))
	b = appendInt(appendBulkString(b, "bytes-left"), int64(r.Bytes))
	return appendBulkString(appendBulkString(b, "waits"), r.Waits)
}
