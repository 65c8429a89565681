package embedtest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/client"
)

// Describe formats the result of [Cluster.Why] on one line, for failure messages.
func Describe(w client.Why) string {
	var b strings.Builder
	fmt.Fprintf(&b, "home %d buffered %v", w.Home, w.Buffered)
	for _, c := range w.Copies {
		fmt.Fprintf(&b, "; server %d %s: %s %s owed %v", c.Server, c.State, stringOrUnknown(c.Kind), stringOrUnknown(c.Version), c.Owed)
	}
	return b.String()
}

func stringOrUnknown(s *string) string {
	if s == nil {
		return "?"
	}
	return *s
}

func equal(a, b *string) bool {
	return (a == nil) == (b == nil) && stringOrUnknown(a) == stringOrUnknown(b)
}

func contains(list []string, s string) bool { return slices.Contains(list, s) }
