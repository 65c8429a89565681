package journaldisk

// failureMode is a way in which a disk fails.
type failureMode uint8

const (
	failInPageCache failureMode = iota // a sync fails, and the data is only in the page cache
	failAfterSync                      // a sync fails, but the data is on the disk
	failDiskFull                       // the disk has no space for all the data
)

// failureModes is the order in which the modes are used. With no steps in flight, the mode is always
// failDiskFull.
var failureModes = [...]failureMode{failInPageCache, failAfterSync, failInPageCache, failDiskFull}

// Fail makes the journal's disk fail, in the next of the failureModes.
func (v *durable) Fail(steps []Step) {
	v.rotateLog()
	how := failureModes[v.all.NextFailure%4]
	v.all.NextFailure++
	if steps = separateRecords(steps); sum(steps, memtableSize) > rotateBytes { // the log would rotate in the middle of the steps
		v.Commit(steps)
		v.rotateLog()
		steps = nil
	}
	f := faults{syncFails: how == failInPageCache, syncLies: how == failAfterSync, full: how == failDiskFull}
	if len(steps) == 0 {
		how, f = failDiskFull, faults{full: true}
		steps = []Step{{Seq: 1, Ops: []Op{{Delete: true, Key: absentKey}}}}
	} else if how == failDiskFull {
		f.freeBytes = sum(steps, logSize) * int(v.all.NextFailure>>2%4) / 4
	}
	v.disk.setFaults(f)
	v.send(steps)
	v.inbox.awaitFailure()
	v.failed, v.full, v.inPageCache, v.inDoubt = true, how == failDiskFull, how == failInPageCache, steps
	if how == failAfterSync {
		v.model.Commit(steps)
		v.inDoubt = nil
	}
}

// absentKey is the key of a row that never exists.
const absentKey = "\xff"
