package engine

import "container/heap"

// deadlines holds a time for some rows, and finds those that are due without looking at the others.
type deadlines struct {
	queue  []deadline // a binary heap
	places []uint32   // by row: its index in queue plus 1, or 0
}

type deadline struct {
	at  int64
	row uint32
}

// get returns the time of a row, or 0.
func (d *deadlines) get(row uint32) int64 {
	if place := elementOrZero(d.places, row); place != 0 {
		return d.queue[place-1].at
	}
	return 0
}

// set replaces the time of a row. 0 means none.
func (d *deadlines) set(row uint32, at int64) {
	if place := elementOrZero(d.places, row); place != 0 {
		heap.Remove(d, int(place-1))
	}
	if at != 0 {
		heap.Push(d, deadline{at, row})
	}
}

// appendDue appends the rows whose time is not after now.
func (d *deadlines) appendDue(rows []uint32, now int64) []uint32 {
	return d.appendDueBelow(rows, now, 0)
}

func (d *deadlines) appendDueBelow(rows []uint32, now int64, i int) []uint32 {
	if i >= len(d.queue) || d.queue[i].at > now {
		return rows
	}
	rows = append(rows, d.queue[i].row)
	rows = d.appendDueBelow(rows, now, 2*i+1)
	return d.appendDueBelow(rows, now, 2*i+2)
}

func (d *deadlines) memory() int { return sliceBytes(d.queue) + sliceBytes(d.places) }

// Len implements heap.Interface.
func (d *deadlines) Len() int { return len(d.queue) }

// Less implements heap.Interface.
func (d *deadlines) Less(i, j int) bool { return d.queue[i].at < d.queue[j].at }

// Swap implements heap.Interface.
func (d *deadlines) Swap(i, j int) {
	d.queue[i], d.queue[j] = d.queue[j], d.queue[i]
	d.places[d.queue[i].row] = uint32(i + 1)
	d.places[d.queue[j].row] = uint32(j + 1)
}

// Push implements heap.Interface.
func (d *deadlines) Push(x any) {
	entry := x.(deadline)
	d.queue = append(d.queue, entry)
	*element(&d.places, entry.row) = uint32(len(d.queue))
}

// Pop implements heap.Interface. No caller needs the removed entry.
func (d *deadlines) Pop() any {
	last := len(d.queue) - 1
	d.places[d.queue[last].row] = 0
	d.queue = d.queue[:last]
	return nil
}
