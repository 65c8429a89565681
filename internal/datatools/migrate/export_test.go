package migrate

import "time"

// ShortenWaits sets the pauses in which a cutover and a verification wait for further changes.
func (m *Migration) ShortenWaits() {
	m.quietPeriod, m.recheckInterval = 100*time.Millisecond, 10*time.Millisecond
}

// RestoreQuietPeriod is for a test whose writer must not be taken for quiet when it waits for a CPU.
func (m *Migration) RestoreQuietPeriod() { m.quietPeriod = quietPeriod }
