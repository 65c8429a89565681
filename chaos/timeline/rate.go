package timeline

import "github.com/distributedstorage/ds/internal/test/history"

// Width is the time that one Rate covers, in nanoseconds.
const Width = int64(500_000_000)

// Rate counts the operations that completed in one Width.
type Rate struct {
	Acknowledged int `json:"acknowledged"` // writes and deletes
	Read         int `json:"read"`         // successful reads
	Failed       int `json:"failed"`       // of any kind
}

// Rates buckets the operations that completed before end by completion time.
func Rates(ops []history.Operation, end int64) []Rate {
	rates := make([]Rate, end/Width+1)
	for _, op := range ops {
		if op.Return >= end || op.Return < 0 {
			continue
		}
		r := &rates[op.Return/Width]
		switch {
		case op.Outcome != history.OK:
			r.Failed++
		case op.Kind == history.Read:
			r.Read++
		default:
			r.Acknowledged++
		}
	}
	return rates
}
