package journal

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// settingsFrom and settingsTo bound the keys of stored settings.
var settingsFrom, settingsTo = []byte{ownPrefix, 'c'}, []byte{ownPrefix, 'c' + 1}

// SaveSetting queues the write of a setting that a client has changed, so that later leaders inherit it.
func (j *Journal) SaveSetting(name, value string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.failure != nil || j.mu.closing {
		j.mu.settings = make(chan struct{}) // never committed
		return
	}
	if j.mu.queue.settings == nil {
		j.mu.queue.settings = make(chan struct{})
	}
	j.mu.settings = j.mu.queue.settings
	_ = j.mu.queue.forWrites(j.db).batch.Set(append(settingsFrom[:2:2], name...), []byte(value), nil) // fails only for indexed batches
	j.wake()
}

// SettingsCommit returns a function that waits until all earlier SaveSetting calls are committed. The
// function returns an error if the journal fails or the router loses its leadership first.
func (j *Journal) SettingsCommit() (wait func() error) {
	j.mu.Lock()
	committed, ended := j.mu.settings, j.done
	j.mu.Unlock()
	return func() error {
		if committed == nil {
			return nil
		}
		select {
		case <-committed:
			return nil
		case <-ended:
			return ErrLeadershipLost
		case <-j.failed:
			return j.Err()
		}
	}
}

// Settings returns the stored settings by name.
func (j *Journal) Settings() (map[string]string, error) {
	list := map[string]string{}
	err := j.runUntilFailure(func() error {
		it, err := j.db.NewIter(&pebble.IterOptions{LowerBound: settingsFrom, UpperBound: settingsTo})
		if err != nil {
			return err
		}
		defer it.Close()
		for ok := it.First(); ok; ok = it.Next() {
			list[string(it.Key()[2:])] = string(it.Value())
		}
		return it.Error()
	})
	if err != nil {
		return nil, fmt.Errorf("journal %s: reading the users and settings: %w", j.dir, err)
	}
	return list, nil
}
