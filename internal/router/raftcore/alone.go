package raftcore

import pb "go.etcd.io/raft/v3/raftpb"

// UnappliedSteps returns the complete steps in the log that are not yet applied to the rows. The last
// leader applies them when it continues alone (--alone): they include every acknowledged step that the rows
// lack.
func (s *Stored) UnappliedSteps() (steps [][]byte) {
	var w stepAssembler
	for _, entry := range s.Log {
		switch {
		case entry.GetIndex() <= s.At.Index || entry.GetType() != pb.EntryNormal:
		case len(entry.GetData()) == 0:
			w = stepAssembler{}
		default:
			if step, done := w.addChunk(entry.GetData()); done {
				steps = append(steps, step.Join(0))
			}
		}
	}
	return steps
}
