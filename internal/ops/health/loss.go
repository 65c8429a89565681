package health

import "github.com/distributedstorage/ds/internal/coord/status"

// AddLoss adds a problem if the operator has yet to acknowledge a loss of data.
func (r *Report) AddLoss(l status.Loss) {
	if l.Count > 0 {
		r.Add(Problem{CodeDataLost, Failing, "Data was lost", DescribeLoss(l, r.Now) + " " + LossAdvice})
	}
}

// LossAdvice is the consequence of a loss, and the remedy.
const LossAdvice = "Keys may be missing or outdated. Restore what you need from a backup, " +
	"and then run \"dsctl loss --acknowledge\"."

// DescribeLoss returns the cause and the age of the latest loss, in whole sentences.
func DescribeLoss(l status.Loss, nowMillis int64) string {
	text := l.Cause + " This was detected " + Span(max(0, nowMillis-l.At)/1000) + " ago"
	if l.Count > 1 {
		text += ", after " + Count(int64(l.Count-1), "earlier incident")
	}
	return text + "."
}
