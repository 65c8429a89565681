package router

import "github.com/distributedstorage/ds/internal/coord/status"

var formatLevel = newDesc("format_level", "The store's format level: 0 strings, 1 collections, 2 JSON and paged strings, 3 standby sites, 4 edits. See dsctl upgrade-format.")

// format returns the state of the format level. The core must be serving.
func (r *Router) format() status.Format {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.core.Format()
}
