package transfer

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// streamRelease is Redis' command XNACK key group SILENT|FAIL|FATAL IDS n id … [RETRYCOUNT n] [FORCE].
type streamRelease struct {
	key, group, mode string
	ids              []string
	retryCount       int64 // negative if not given
	force            bool
}

var errReleaseSyntax = errors.New("its arguments have an unknown form")

func parseRelease(words []string) (*streamRelease, error) {
	if len(words) < 7 {
		return nil, errReleaseSyntax
	}
	r := &streamRelease{key: words[1], group: words[2], mode: strings.ToUpper(words[3]), retryCount: -1}
	for rest := words[4:]; len(rest) > 0; {
		option, n := strings.ToUpper(rest[0]), int64(-1)
		if len(rest) > 1 {
			n = respclient.ToInt(rest[1])
		}
		switch {
		case option == "FORCE":
			r.force = true
			rest = rest[1:]
		case option == "RETRYCOUNT" && n >= 0:
			r.retryCount = n
			rest = rest[2:]
		case option == "IDS" && n > 0 && n <= int64(len(rest)-2):
			r.ids = rest[2 : 2+n]
			rest = rest[2+n:]
		default:
			return nil, errReleaseSyntax
		}
	}
	if r.ids == nil || !slices.Contains([]string{"SILENT", "FAIL", "FATAL"}, r.mode) {
		return nil, errReleaseSyntax
	}
	return r, nil
}

// adjustDeliveries returns the delivery count of an entry after its release.
func (r *streamRelease) adjustDeliveries(count int64) string {
	switch {
	case r.retryCount >= 0:
		count = r.retryCount
	case r.mode == "FATAL":
		count = math.MaxInt64
	case r.mode == "SILENT":
		count = max(0, count-1)
	}
	return strconv.FormatInt(count, 10)
}

// translateRelease returns the commands that have the effect of an XNACK on the store's current state. As in
// a dump, the entries go to the consumer "", with the delivery time 0.
func translateRelease(c *respclient.Conn, words []string) (commands [][]string, err error) {
	r, err := parseRelease(words)
	if err != nil {
		return nil, err
	}
	for ids := range slices.Chunk(r.ids, pageKeys) {
		var queries respclient.Pipeline
		for _, id := range ids {
			if !strings.Contains(id, "-") {
				id += "-0" // as the end of a range it would cover the whole millisecond
			}
			queries.Add("XPENDING", r.key, r.group, id, id, "1")
		}
		replies, err := c.Do(&queries)
		if err != nil {
			return nil, err
		}
		for i, pending := range replies {
			switch {
			case pending.IsError():
				return nil, pending.Err()
			case len(pending.Items) > 0: // XCLAIM would drop it if the stream has lost the entry
				count := r.adjustDeliveries(pending.Items[0].Items[3].N)
				commands = append(commands, []string{"DS", "XLOAD", r.key, "6", "pending", r.group, ids[i], "", "0", count, "4", "owned", r.group, "", ids[i]})
			case r.force:
				count := r.adjustDeliveries(0)
				commands = append(commands, []string{"XCLAIM", r.key, r.group, "", "0", ids[i], "TIME", "0", "RETRYCOUNT", count, "FORCE", "JUSTID"})
			}
		}
	}
	return commands, nil
}
