package command

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/geo"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The commands on single members of a geospatial index, which is a sorted set. See package geo for its
// scores.
var (
	_ = RegisterOnKey(Command{Name: "geoadd"}, geoadd)
	_ = RegisterOnKey(Command{Name: "geopos"}, reading(kv.TypeSortedSet, describePoints(coordinatesReply, NilArray)))
	_ = RegisterOnKey(Command{Name: "geohash"}, reading(kv.TypeSortedSet, describePoints(geohashReply, Nil)))
	_ = RegisterOnKey(Command{Name: "geodist"}, geodist)
)

// parsePoint parses a longitude and a latitude. text is an error reply, or "".
func parsePoint(args [][]byte) (p geo.Point, text string) {
	var isLongitude, isLatitude bool
	p.Longitude, isLongitude = ParseScore(args[0])
	p.Latitude, isLatitude = ParseScore(args[1])
	switch {
	case !isLongitude || !isLatitude:
		return p, ErrNotFloat
	case !p.Valid():
		return p, "ERR invalid longitude,latitude pair " + formatDegrees(p.Longitude) + "," + formatDegrees(p.Latitude)
	}
	return p, ""
}

// formatDegrees formats a number as C's %f does.
func formatDegrees(f float64) string {
	if math.IsInf(f, 0) {
		return string(appendScore(nil, f))
	}
	return strconv.FormatFloat(f, 'f', 6, 64)
}

// parseUnit returns the length of a unit in meters. text is an error reply, or "".
func parseUnit(word []byte) (meters float64, text string) {
	switch strings.ToLower(spec.Clip(word, 3)) {
	case "m":
		return 1, ""
	case "km":
		return 1000, ""
	case "ft":
		return 0.3048, ""
	case "mi":
		return 1609.34, ""
	}
	return 0, "ERR unsupported unit provided. please use M, KM, FT, MI"
}

// geoadd converts the positions to scores, and runs ZADD.
func geoadd(r *Record, args [][]byte, e *Env) Reply {
	var o zaddOptions
	for len(args) > 0 && slices.ContainsFunc([]string{"nx", "xx", "ch"}, func(option string) bool { return EqualFold(args[0], option) }) {
		o.parseOption(args[0])
		args = args[1:]
	}
	if len(args)%3 != 0 || o.nx && o.xx {
		return ErrorReply(ErrSyntax)
	}
	pairs := make([][]byte, 0, len(args)/3*2)
	for triple := range slices.Chunk(args, 3) {
		p, text := parsePoint(triple)
		if text != "" {
			return ErrorReply(text)
		}
		e.Trees.Charge(8)
		pairs = append(pairs, appendScore(nil, p.Score()), triple[2])
	}
	return o.run(r, pairs, e)
}

func findPoint(c *tree.Collection, member []byte) (p geo.Point, found bool) {
	_, score, found := c.Find(byMember, hashedKey(member))
	if found {
		p = geo.Decode(decodeScore(score))
	}
	return p, found
}

// describePoints returns the handler of GEOPOS or GEOHASH. absent is the reply for a missing member.
func describePoints(describe func(geo.Point) Reply, absent Kind) func(*tree.Collection, [][]byte, *Env) Reply {
	return func(c *tree.Collection, members [][]byte, e *Env) Reply {
		reply := Reply{Kind: Array}
		for _, member := range members {
			element := Reply{Kind: absent}
			if p, found := findPoint(c, member); found {
				element = describe(p)
			}
			e.Trees.Charge(formatWork)
			if reply.Add(element); e.tooLong(len(reply.Bytes)) {
				return ErrorReply(ErrReplyTooLarge)
			}
		}
		return reply
	}
}

// formatWork is the cost of formatting a point, for tree.Reader.Charge.
const formatWork = 32

func geohashReply(p geo.Point) Reply { return Reply{Kind: Bulk, Bytes: p.Geohash()} }

// coordinatesReply formats each coordinate with up to 17 decimal places.
func coordinatesReply(p geo.Point) Reply {
	reply := Reply{Kind: Array}
	for _, degrees := range [...]float64{p.Longitude, p.Latitude} {
		var buf [32]byte
		text := bytes.TrimRight(strconv.AppendFloat(buf[:0], degrees, 'f', 17, 64), "0")
		reply.Add(Reply{Kind: Double, Bytes: bytes.TrimSuffix(text, []byte("."))})
	}
	return reply
}

func distanceReply(distance float64) Reply {
	return Reply{Kind: Bulk, Bytes: strconv.AppendFloat(nil, distance, 'f', 4, 64)}
}

func geodist(r *Record, args [][]byte, e *Env) Reply {
	unit, text := 1.0, ""
	if len(args) > 3 {
		text = ErrSyntax
	} else if len(args) == 3 {
		unit, text = parseUnit(args[2])
	}
	if text != "" {
		return ErrorReply(text)
	}
	return r.readSortedSet(e, func(c *tree.Collection) Reply {
		from, hasFrom := findPoint(c, args[0])
		to, hasTo := findPoint(c, args[1])
		if !hasFrom || !hasTo {
			return Reply{Kind: Nil}
		}
		return distanceReply(geo.Distance(from, to) / unit)
	})
}
