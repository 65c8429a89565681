package children

import "go.uber.org/zap"

// Env is what the children need from their router.
type Env struct {
	Data    string // the router's volume
	Log     *zap.Logger
	Program *Program // nil = each child runs the dsctl that is installed at its start

	// For an Archiver:
	Archive, ArchiveKeep string
	ArchiveForceKeep     bool
	WallMillis           func() int64           // returns the router's clock in Unix milliseconds
	RoleChanged          func() <-chan struct{} // returns a channel that is closed when the store gets another role

	// For a Dumper:
	BackupDir, DumpName string

	// For an Indexer:
	SearchMemory       int64 // the process's limit in bytes
	SearchHoldsWriters bool
}
