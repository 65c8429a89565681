package campaign

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim"
)

func TestExcuseCoversNoOtherKeyOrLaterWrite(t *testing.T) {
	a, b := &Key{Name: []byte("a")}, &Key{Name: []byte("b")}
	for _, k := range []*Key{a, b} {
		for _, seq := range []uint64{5, 6} {
			e := &env{w: sim.New(1, 0)}
			e.excuseLoss(a, flushHead(kv.Version{Seq: 5}))
			e.checkLossReport(&step.Event{Partition: k.partition(), Version: kv.Version{Seq: seq}})
			if excused := k == a && seq == 5; excused != (e.out.Failure == nil) {
				t.Errorf("loss of %s@%d: failure is %v", k.Name, seq, e.out.Failure)
			}
		}
	}
}
