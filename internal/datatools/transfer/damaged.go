package transfer

import (
	"cmp"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// This file leaves damaged keys out of a backup.

// DamagedKey is a key that a backup lacks, because the store has no intact replica of a part of it.
type DamagedKey struct {
	DB    int    `json:"db"`
	Key   string `json:"key,omitempty"`
	Key64 []byte `json:"key64,omitempty"` // instead of Key, if that is not UTF-8
	Cause string `json:"cause"`
}

// Name returns the key.
func (k DamagedKey) Name() string { return k.Key + string(k.Key64) }

// describeDamage returns the damage that an error reports, or "" if it reports none.
func describeDamage(err error) string {
	switch {
	case hasErrorPrefix(err, "ERR the collection is damaged"):
		return "a page is lost"
	case hasErrorPrefix(err, "ROTTEN"):
		return "corrupt"
	}
	return ""
}

// skipIfDamaged takes the outcome of reading a key. It leaves a damaged key out of the backup, also its
// earlier states, and returns any other error.
func (r *snapshotReader) skipIfDamaged(rec *dump.Record, err error) error {
	if cause := describeDamage(err); cause != "" {
		r.damaged[keyName{rec.DB, string(rec.Key)}] = cause
		return r.putDeleted(rec.DB, rec.Key)
	} else if isErrorReply(err) {
		return fmt.Errorf("%q in database %d can't be read: %w", rec.Key, rec.DB, err)
	}
	return err
}

// putOrPad is like put, for a collection whose members may end early with damage. It returns that error,
// but first completes the record with empty members, so that the spool stays readable.
func (s *spool) putOrPad(r dump.Record, fromScan bool) error {
	if rdb.IsBuffered(r.Type) { // nothing is written before the last member
		return s.put(&r, fromScan)
	}
	var damage error
	members, left := r.Members, r.Len
	r.Members = func(visit func(*dump.Member) error) error {
		err := members(func(m *dump.Member) error { left--; return visit(m) })
		if describeDamage(err) == "" {
			return err
		}
		damage, err = err, nil
		if pad := dump.CommandsOf(r.Type).Pad; pad != nil {
			return pad(left == r.Len, visit)
		}
		var empty dump.Member
		for ; left > 0 && err == nil; left-- {
			err = visit(&empty)
		}
		return err
	}
	err := s.put(&r, fromScan)
	return cmp.Or(err, damage)
}

// listDamaged returns the damaged keys, sorted by database and name.
func listDamaged(causes map[keyName]string) (keys []DamagedKey) {
	for name, cause := range causes {
		k := DamagedKey{DB: name.db, Key: name.key, Cause: cause}
		if !utf8.ValidString(k.Key) {
			k.Key, k.Key64 = "", []byte(name.key)
		}
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b DamagedKey) int { return cmp.Or(a.DB-b.DB, cmp.Compare(a.Name(), b.Name())) })
	return keys
}
