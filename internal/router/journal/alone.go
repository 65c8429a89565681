package journal

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/sys/diskformat"
)

var ledKey = []byte{memberPrefix, 'b'}

// Led notes that the router begins to lead, in this epoch.
func (j *Journal) Led(epoch uint64) error {
	return j.guard(func() error { return j.db.Set(ledKey, le.AppendUint64(nil, epoch), j.sync) })
}

// enter makes the volume that of a group, which earlier releases refuse: they would lead alone.
func (j *Journal) enter() error {
	if j.identity.Format == grouped {
		return nil
	}
	if err := diskformat.Router.Mark(j.fs, j.dir, grouped); err != nil {
		return err
	}
	id := j.identity
	id.Format = grouped
	if err := j.db.Set(identityKey, id.append(nil), j.sync); err != nil {
		return err
	}
	j.mu.Lock()
	j.identity = id
	j.mu.Unlock()
	return nil
}

var (
	errOfGroup  = errors.New("it is of one of three routers: start it with --routers and --member, or, if the store is to have one router again, with --alone")
	errLedOther = errors.New("another router has led after this one, and may know of writes that this one lacks: start that one with --alone; if its volume is lost, give this one --alone and --adopt")
)

// leave makes the volume that of a router alone again. It must be that of the router which led last,
// unless the others are lost.
func (j *Journal) leave(o *Options) error {
	if !o.Alone {
		return errOfGroup
	}
	return j.guard(func() error {
		s, err := j.stored()
		if err != nil {
			return err
		}
		term := s.Hard.GetTerm()
		if led, err := j.led(); err != nil || led != term && !o.Adopt {
			return errors.Join(err, errLedOther)
		}
		for _, step := range s.Rest() {
			if err := j.applyBatch(step); err != nil {
				return err
			}
		}
		id := j.identity
		id.Format, id.Epoch = alone, max(id.Epoch, term) // terms are epochs
		batch := j.db.NewBatch()
		defer batch.Close()
		if err := j.recordLeaving(batch, &s); err != nil {
			return err
		}
		err = errors.Join(batch.DeleteRange([]byte{logPrefix}, []byte{memberPrefix + 1}, nil), batch.Set(identityKey, id.append(nil), nil), j.db.Apply(batch, j.sync))
		j.identity = id
		return err
	})
}

func (j *Journal) applyBatch(step []byte) error {
	batch := j.db.NewBatch()
	defer batch.Close()
	if err := batch.SetRepr(step); err != nil {
		return fmt.Errorf("a step of the log: %w", err)
	}
	return j.db.Apply(batch, pebble.NoSync)
}

// led is the epoch in which this router led last; 0: it never did.
func (j *Journal) led() (uint64, error) {
	value, closer, err := j.db.Get(ledKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer closer.Close()
	if len(value) != 8 {
		return 0, errors.New("its row on who led is damaged")
	}
	return le.Uint64(value), nil
}
