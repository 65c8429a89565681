package journal

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// readIdentity returns the stored identity. Its number of databases may be higher than when the volume was
// opened, also by another leader's RaiseDatabases.
func (j *Journal) readIdentity() (Identity, error) {
	var id Identity
	err := j.runUntilFailure(func() (err error) {
		id, err = loadIdentity(j.db, j.dir, j.geometry)
		return err
	})
	if err != nil {
		return Identity{}, err
	}
	return id, nil
}

// RaiseDatabases raises the stored number of databases to that of Options.Geometry, and returns the higher of
// the two. Call it after NextEpoch and before a core starts. The row is then committed with the core's first
// ones, so that every later leader knows the number before a server or a client has used it.
func (j *Journal) RaiseDatabases(grouped bool) (uint16, error) {
	id, err := j.readIdentity()
	if err != nil || id.Geometry.Databases >= j.geometry.Databases {
		return id.Geometry.Databases, err
	}
	id.Geometry.Databases = j.geometry.Databases
	if grouped {
		id.Format = groupFormat // a new group may not have applied a step yet
	}
	j.queueOwnRows(func(b *pebble.Batch) { _ = b.Set(identityKey, id.append(nil), nil) })
	return id.Geometry.Databases, nil
}

// checkDatabases refuses a setting that would hide databases. It is not for a member of a raft group, which
// must run with its earlier setting until its turn in a rolling restart.
func (j *Journal) checkDatabases() error {
	stored, wanted := j.identity.Geometry.Databases, j.geometry.Databases
	if stored <= wanted {
		return nil
	}
	return fmt.Errorf("it belongs to a store with %d databases, and the settings say %d; the number can only be raised: "+
		"start with the stored number of databases, or give the router an empty --data for a new store", stored, wanted)
}
