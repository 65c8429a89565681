package respserver

// reservedFiles is how many open files clients leave to the rest of the router, or half of them if
// the process may have few: the journal uses up to 1,000, and connections at the servers' port up to
// 512. Without them a server that goes away would stop all writes.
const reservedFiles = 2048

// RoomForClients is how many connections the limit of open files has room for. It is looked up each
// time, for it can change.
func RoomForClients() int {
	most := openFilesMost()
	return max(1, most-min(reservedFiles, most/2))
}
