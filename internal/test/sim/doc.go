// Package sim owns a simulated store: the real core of the router with the real rules of the
// servers.
//
// It runs in one goroutine, in virtual time. So the same commands always have the same outcome,
// frame by frame. Scenarios in testdata say what the store promises; package campaign plays random
// histories.
//
// # What is not checked, here or elsewhere
//
//   - No value is corrupted if its only other intact copy is joining or leaving at that moment, or may be: the
//     copy is marked, or the router is down after a move. A disk can fail right after it was verified.
//   - A key whose only whole copy is damaged is answered ROTTEN until somebody writes it, and the store does
//     not converge. The campaign damages nothing that is whole nowhere else.
//   - A read that shows what its own client wrote after it would pass the oracle. The core keeps the order of
//     a key's commands.
//   - The Redis protocol, and most commands, are not simulated: the oracle has models of nine. They are
//     compared with a real Redis.
//   - A loss of power while the journal is opened, or during a write of more than 64 KiB, is tested in
//     internal/router/journal only; a disk without room for another file of the log in internal/server/store/valuelog only.
//     A disk that can't be read while a volume is opened is not tried.
//   - An older copy of the router's disk that looks like the latest: it was started as often, a server knows
//     no better, and the power goes before another server has been heard. No known seed does it.
//   - With three routers, no server loses its volume or has a corrupt value, durability is never relaxed,
//     the disks are models, and no stories are played. No reply has a deadline, except in the checks of
//     liveness. The transport between routers and the reply gate are models; the real ones and the client
//     proxy are tested with real processes.
//   - The liveness checks of three routers first close the links of servers that are in a handshake. Such a
//     server waits 20 s for a leader that is paused just then. All servers reach all routers during a check.
//   - A server that was given up in an adoption, and comes back with its data: docs/operations.md tells what
//     becomes of writes that only it has, but it is not judged.
package sim
