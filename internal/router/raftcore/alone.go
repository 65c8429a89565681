package raftcore

import pb "go.etcd.io/raft/v3/raftpb"

// Rest gives the steps in the log that the rows lack. They are for a member that led last and goes on
// alone: whatever was acknowledged is among them.
func (s *Stored) Rest() (steps [][]byte) {
	var w whole
	for _, entry := range s.Log {
		switch {
		case entry.GetIndex() <= s.At.Index || entry.GetType() != pb.EntryNormal:
		case len(entry.GetData()) == 0:
			w = whole{}
		default:
			if step, done := w.add(entry.GetData()); done {
				steps = append(steps, step)
			}
		}
	}
	return steps
}
