package migrate

import "time"

// ShortenWaits sets the pauses in which a cutover and a verification wait for further changes.
func (m *Migration) ShortenWaits() {
	m.quietPeriod, m.recheckInterval, m.confirmPeriod = 100*time.Millisecond, 10*time.Millisecond, time.Minute
}

// RestoreQuietPeriod is for a test whose writer must not be taken for quiet when it waits for a CPU.
func (m *Migration) RestoreQuietPeriod() { m.quietPeriod = quietPeriod }

// GiveUpOnDoubt makes a cutover end at once if the source may lack writes.
func (m *Migration) GiveUpOnDoubt() { m.confirmPeriod = 0 }

// BatchKeys is the most keys that one batch holds.
const BatchKeys = batchKeys
