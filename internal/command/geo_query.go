package command

import (
	"github.com/distributedstorage/ds/internal/command/geo"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// geoForm is a syntax of the commands that search a geospatial index.
type geoForm uint8

const (
	aroundPoint  geoForm = iota // GEORADIUS
	aroundMember                // GEORADIUSBYMEMBER
	byOptions                   // GEOSEARCH
)

// geoQuery holds the arguments of GEOSEARCH and its variants.
type geoQuery struct {
	form     geoForm
	mayStore bool

	area geo.Area
	unit float64 // in meters

	fromMember, fromPoint, byRadius bool
	withDist, withHash, withCoord   bool
	stores, storesDistance          bool
	order                           int   // 1 for ascending distances, -1 for descending ones, else 0
	count                           int64 // 0 means no limit
	any                             bool  // the search ends after count matches
}

// parse parses the arguments after the key of the index c. It returns an error reply, or "".
func (q *geoQuery) parse(args [][]byte, c *tree.Collection) (text string) {
	switch q.form {
	case aroundPoint:
		if q.area.Center, text = parsePoint(args); text == "" {
			text = q.parseRadius(args[2:])
		}
		args = args[4:]
	case aroundMember:
		if text = q.findCenter(c, args[0]); text == "" && c.Len(0) > 0 {
			text = q.parseRadius(args[1:])
		}
		args = args[3:]
	}
	for n := 0; text == "" && len(args) > 0; args = args[n:] {
		if n, text = q.parseOption(args); n == 0 {
			n, text = q.parseAreaOption(args, c)
		}
	}
	if text != "" {
		return text
	}
	return q.checkOptions()
}

func (q *geoQuery) checkOptions() string {
	name, storer := "GEOSEARCH", "STORE option in GEORADIUS"
	if q.form == byOptions && q.stores {
		name, storer = "GEOSEARCHSTORE", "GEOSEARCHSTORE"
	}
	switch {
	case q.stores && (q.withDist || q.withHash || q.withCoord):
		return "ERR " + storer + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
	case q.form == byOptions && !q.fromMember && !q.fromPoint:
		return "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + name
	case q.form == byOptions && !q.byRadius && !q.area.Box:
		return "ERR exactly one of BYRADIUS and BYBOX can be specified for " + name
	case q.any && q.count == 0:
		return "ERR the ANY argument requires COUNT argument"
	case q.count > 0 && q.order == 0 && !q.any:
		q.order = 1
	}
	return ""
}

// parseOption parses an option about the result. n is its number of words, or 0 if there is none.
func (q *geoQuery) parseOption(args [][]byte) (n int, text string) {
	switch word := args[0]; {
	case EqualFold(word, "withdist"):
		q.withDist = true
	case EqualFold(word, "withhash"):
		q.withHash = true
	case EqualFold(word, "withcoord"):
		q.withCoord = true
	case EqualFold(word, "any"):
		q.any = true
	case EqualFold(word, "asc"):
		q.order = 1
	case EqualFold(word, "desc"):
		q.order = -1
	case EqualFold(word, "count") && len(args) > 1:
		var ok bool
		if q.count, ok = ParseInt(args[1]); !ok {
			text = ErrNotInteger
		} else if q.count <= 0 {
			text = "ERR COUNT must be > 0"
		}
		return 2, text
	case q.mayStore && q.form == byOptions && EqualFold(word, "storedist"):
		q.storesDistance = true
	case q.mayStore && q.form != byOptions && len(args) > 1 && (EqualFold(word, "store") || EqualFold(word, "storedist")):
		q.stores, q.storesDistance = true, EqualFold(word, "storedist")
		return 2, ""
	default:
		return 0, ""
	}
	return 1, ""
}

// parseAreaOption parses an option of GEOSEARCH about the area. n is its number of words.
func (q *geoQuery) parseAreaOption(args [][]byte, c *tree.Collection) (n int, text string) {
	switch word := args[0]; {
	case q.form != byOptions:
	case EqualFold(word, "frommember") && len(args) > 1 && !q.fromPoint:
		q.fromMember = true
		return 2, q.findCenter(c, args[1])
	case EqualFold(word, "fromlonlat") && len(args) > 2 && !q.fromMember:
		q.fromPoint = true
		q.area.Center, text = parsePoint(args[1:])
		return 3, text
	case EqualFold(word, "byradius") && len(args) > 2 && !q.area.Box:
		q.byRadius = true
		return 3, q.parseRadius(args[1:])
	case EqualFold(word, "bybox") && len(args) > 3 && !q.byRadius:
		return 4, q.parseBox(args[1:])
	}
	return 0, ErrSyntax
}

// findCenter centers the area on a member. A missing index is no error.
func (q *geoQuery) findCenter(c *tree.Collection, member []byte) string {
	var found bool
	if q.area.Center, found = findPoint(c, member); !found && c.Len(0) > 0 {
		return "ERR could not decode requested zset member"
	}
	return ""
}

// parseRadius parses a radius and a unit.
func (q *geoQuery) parseRadius(args [][]byte) (text string) {
	radius, ok := ParseScore(args[0])
	switch {
	case !ok:
		return "ERR need numeric radius"
	case radius < 0:
		return "ERR radius cannot be negative"
	}
	q.unit, text = parseUnit(args[1])
	q.area.HalfWidth, q.area.HalfHeight = radius*q.unit, radius*q.unit
	return text
}

// parseBox parses a width, a height and a unit.
func (q *geoQuery) parseBox(args [][]byte) (text string) {
	width, isWidth := ParseScore(args[0])
	height, isHeight := ParseScore(args[1])
	switch {
	case !isWidth:
		return "ERR need numeric width"
	case !isHeight:
		return "ERR need numeric height"
	case width < 0 || height < 0:
		return "ERR height or width cannot be negative"
	}
	q.unit, text = parseUnit(args[2])
	q.area.Box, q.area.HalfWidth, q.area.HalfHeight = true, width*q.unit/2, height*q.unit/2
	return text
}
