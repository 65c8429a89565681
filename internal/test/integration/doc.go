// Package integration owns the stories of the store on real processes of this machine.
//
// A proxy stands in every link and before the clients' port (internal/test/testbed/faultproxy). These are
// the faults, and the stories that have them:
//
//   - kill -9 of one server in the middle of writes; each in turn; all at once:
//     TestEachServerKilledWhileWrittenTo, TestAllServersKilledAtOnce
//   - all servers of a key away, back in any order: TestAllServersOfAKeyAway
//   - kill -9 of each program while backups are made, and clients move money: TestBackupsWhileAllAreKilled
//   - router kill -9 with a non-empty table and buffer; with servers; the whole store down and up:
//     TestRouterKilledWithTableAndBuffer, TestRouterAndServersKilledTogether, TestWholeStoreDownAndUp
//   - of three routers, kill -9 of the one that leads, again and again; it stands still, and comes back; the
//     others, or the servers, don't hear it: TestLeaderKilled, TestLeaderFrozen, TestLeaderCutOff,
//     TestLeaderWithoutServers
//   - the volumes of two routers are wiped: TestTwoVolumesAreWiped
//   - all programs restart, one after the other: TestRollingRestart
//   - wiped volume; volume of another number; old volume restored: TestWipedVolume,
//     TestVolumeOfAnotherNumber, TestOldVolumeRestored
//   - SIGSTOP for less and for more than every timeout: TestServersPaused, TestAllServersPaused,
//     TestRouterPaused
//   - partition, one-way loss, flapping, links clogged one by one and opened in random order:
//     TestPartition, TestOneWayLoss, TestFlappingLink, TestCloggedLinks
//   - latency, a few KB a second, one-byte writes, half-open, reset in the middle of a frame or a reply:
//     TestSlowLinks, TestHalfOpenLink, TestResetMidReply, TestResetOfClients
//   - frames lost, twice, reordered, corrupted, cut short: each closes the link; delayed beyond every
//     timeout: TestMangledFrames, TestFramesDelayedBeyondEveryTimeout
//   - disk full, then freed (16 MiB; needs root): TestServersDiskFullThenFreed, TestServersShareAFullDisk,
//     TestRoutersDiskIsFull, TestRouterStartsOnAFullDisk, TestBufferFillsTheRoutersDisk
//   - other numbers of servers, while they and routers are killed: TestServersComeAndGo,
//     TestResizeOutlivesTheLeader, TestLastReleaseIsResized
//   - corrupt values that no client reads, found by a scrub or before their other copy is dropped:
//     TestScrubRepairsCorruptFiles, TestDroppedCopyWasTheIntactOne
//   - torn log, missing file: TestTornLog, TestMissingFile
//   - more data than memory, damaged values on one disk, kill -9 under reads: TestValuesOnTheDisks
//   - out of memory (a bound on the address space), out of file descriptors: TestServerOutOfMemory,
//     TestRouterOutOfMemory, TestServerOutOfDescriptors, TestRouterCrowdedWithClients
//   - flush while copies are away; expiry racing kills: TestFlushWhileCopiesAreAway, TestExpiryRacesKills
//   - faults that go on for long: what they write to the log: TestFaultsThatLastFillNoLog
//   - the terminal is closed, the log's reader ends; system calls fail as on some hosts (needs strace):
//     TestLogReaderGone, TestOddHosts
//   - clients that vanish in the middle of a command, pipelines of 10,000, slow readers, clients that
//     stall with large values: TestClientsVanishMidCommand, TestDeepPipelines, TestSlowReaders,
//     TestStalledClientsGiveWay
//
// TestHostileClients measures what clients that mean harm cost the others (-full for full size).
//
// Power loss, failing syncs and wrong clocks are left to the simulator.
package integration
