package main

import "testing"

// Backup scripts for Redis poll LASTSAVE with --csv, and turn off the MISCONF error first.
func TestCLIRunsCommandsOfBackupScripts(t *testing.T) {
	dev(t, t.TempDir(), func(addr string) {
		cli := "-u redis://" + addr + " --csv "
		expectCLI(t, cli+"config set stop-writes-on-bgsave-error no", "\"OK\"\n")
		expectCLI(t, cli+"incr n", "1\n")
		expectCLI(t, cli+"mget n absent", "\"1\",NULL\n")
		expectCLI(t, cli+"lrange absent 0 -1", "\n")
	}, smallStore...)
}
