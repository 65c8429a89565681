package journaldisk

import (
	"bytes"
	"maps"
	"slices"
)

// model is an in-memory volume that specifies the journal's behavior.
type model struct {
	rows  map[string][]byte
	epoch uint64

	ungrouped map[string][]byte // see ungroup; nil after a change to a group row
}

// NewModel returns an empty volume of the in-memory model.
func NewModel() Volume { return newModel() }

func newModel() *model { return &model{rows: map[string][]byte{}} }

func (m *model) Open() (uint64, error) {
	m.epoch++
	return m.epoch, nil
}

func (m *model) Load(row func(key, value []byte) error) error {
	for _, k := range m.Keys() {
		if err := row([]byte(k), m.rows[k]); err != nil {
			return err
		}
	}
	return nil
}

func (m *model) Commit(steps []Step) (answers []Answer) {
	for i := range steps {
		m.applyStep(&steps[i])
		for _, r := range steps[i].Reads {
			v, found := m.rows[r.Key]
			answers = append(answers, Answer{r.Token, found, v})
		}
	}
	return answers
}

func (m *model) Stop(steps []Step) { m.Commit(steps) }

func (m *model) CutPower(steps []Step, fourths int) { m.Commit(steps[:len(steps)*fourths/4]) }

// Fail keeps the steps despite the failure.
func (m *model) Fail(steps []Step) { m.Commit(steps) }

// applyStep makes a step durable.
func (m *model) applyStep(s *Step) {
	for i := range s.Ops {
		if isGroupRow(s.Ops[i].Key) {
			m.ungrouped = nil
		}
		switch op := &s.Ops[i]; {
		case op.End != "":
			maps.DeleteFunc(m.rows, func(k string, _ []byte) bool { return k >= op.Key && k < op.End })
		case op.Delete:
			delete(m.rows, op.Key)
		default:
			m.rows[op.Key] = op.Value
		}
	}
}

func (m *model) Snapshot() Volume { return m.clone() }

func (m *model) clone() *model { return &model{rows: maps.Clone(m.rows), epoch: m.epoch} }

func (m *model) Empty() Volume { return NewModel() }

func (m *model) Keys() []string { return slices.Sorted(maps.Keys(m.rows)) }

func (m *model) Row(key string) ([]byte, bool) {
	if v, ok := m.rows[key]; ok {
		return v, true
	}
	if m.ungrouped == nil {
		m.ungrouped = ungroup(m.rows)
	}
	v, ok := m.ungrouped[key]
	return v, ok
}

func (m *model) CorruptRow(key string) { m.applyStep(&Step{Ops: []Op{m.corrupt(key)}}) }

// flipBit returns a copy of a value with one bit flipped.
func flipBit(v []byte) []byte {
	v = bytes.Clone(v)
	v[0] ^= 1
	return v
}
