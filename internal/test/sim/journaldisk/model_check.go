package journaldisk

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/distributedstorage/ds/internal/router/journal"
)

// Commit commits the steps, and compares the journal's reports with the model.
func (v *durable) Commit(steps []Step) []Answer {
	v.rotateLog()
	v.send(steps)
	return v.compareWithModel(steps, v.inbox.await(steps))
}

// compareWithModel applies steps to the model, and compares its results with the journal's reports.
func (v *durable) compareWithModel(steps []Step, reports []report) []Answer {
	read, synced := map[uint64]Answer{}, uint64(0)
	after := map[uint64]uint64{} // by read token: the sequence that must be reported as synced first
	for i, seq := 0, uint64(0); i < len(steps); i++ {
		seq = max(seq, steps[i].Seq)
		for _, r := range steps[i].Reads {
			after[r.Token] = seq
		}
	}
	for _, r := range reports {
		if r.synced != 0 {
			assertEqual("the order of what is synced", r.synced > synced && hasEnd(steps, r.synced), true)
			synced = r.synced
		}
		for _, a := range r.rows {
			minSynced, requested := after[a.Token]
			assertEqual("a row that was asked for once", requested, true)
			assertEqual("a row before the steps that it shows are synced", synced < minSynced, false)
			delete(after, a.Token)
			read[a.Token] = a
		}
	}
	assertEqual("what is synced", synced, lastSeq(steps))
	want := v.model.Commit(steps)
	for _, w := range want {
		got := read[w.Token]
		assertEqual("a row's being there", got.Found, w.Found)
		if !bytes.Equal(got.Value, w.Value) {
			panic(fmt.Sprintf("rowdisk: row %d is %q, the model's %q", w.Token, got.Value, w.Value))
		}
	}
	return want
}

// lastSeq returns the sequence number of the last operation.
func lastSeq(steps []Step) (seq uint64) {
	for i := range steps {
		seq = max(seq, steps[i].Seq)
	}
	return seq
}

// hasEnd reports whether a step ends with the operation.
func hasEnd(steps []Step, seq uint64) bool {
	return slices.ContainsFunc(steps, func(s Step) bool { return s.Seq == seq })
}

// reconcileModel checks that the recovered rows equal the model's after some prefix of the steps. It
// applies that prefix to the model, and returns its length.
func (v *durable) reconcileModel(found map[string][]byte, steps []Step) int {
	trial, there := v.model.clone(), -1
	for n := 0; ; n++ {
		if maps.EqualFunc(trial.rows, found, bytes.Equal) {
			there = n
		}
		if n == len(steps) {
			break
		}
		trial.applyStep(&steps[n])
	}
	if there < 0 {
		panic(fmt.Sprintf("rowdisk: the journal brings back what is not what it had synced, nor that with any first of the %d steps behind: %s; the model has %s",
			len(steps), formatRows(found), formatRows(v.model.rows)))
	}
	v.model.Commit(steps[:there])
	return there
}

func formatRows(rows map[string][]byte) string {
	var b bytes.Buffer
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprintf(&b, " %q=%.20q", k, rows[k])
	}
	return fmt.Sprintf("%d rows%s", len(rows), b.Bytes())
}

func loadRows(j *journal.Journal) map[string][]byte {
	found := map[string][]byte{}
	must(j.Load(func(key, value []byte) error {
		found[string(key)] = bytes.Clone(value)
		return nil
	}))
	return found
}

func assertEqual[T comparable](name string, got, want T) {
	if got != want {
		panic(fmt.Sprintf("rowdisk: %s is %v, the model's %v", name, got, want))
	}
}

// must panics on an error where no fault is injected.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("rowdisk: %v", err))
	}
}
