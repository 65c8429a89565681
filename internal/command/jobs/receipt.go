package jobs

// Receipt says what confirms a job. The connection's next pop of the same kind, or QUIT, also confirms any job.
type Receipt uint8

// The receipts.
const (
	// NoJob means that the element never returns.
	NoJob Receipt = iota
	// ByClose is the end of the window, or an orderly close of the connection.
	ByClose
	// ByCommand is the end of the window, or an orderly close after a further command. It suits a worker that sends one
	// before it runs the job, so that only a timeout closes its connection without any.
	ByCommand
	// BySignOff is the end of the window, or an orderly close if a worker of the same database has signed off since the
	// pop: see IsSignOff. A write on the connection replaces the sign-off, because a job closes the connection by
	// interrupting its own command.
	BySignOff
	// ByWindow is only the end of the window.
	ByWindow
	// ByRecord is a committed record of the job's name, on any connection: see ListRecordedNames.
	ByRecord
	// ByChildRecord is like ByRecord, for a worker that writes and then leaves the record to a child process. After a
	// write, its next pop shows that the child has failed, and so confirms nothing.
	ByChildRecord
)

// NeedsRecord reports whether neither time nor a close confirms the job.
func (r Receipt) NeedsRecord() bool { return r == ByRecord || r == ByChildRecord }

// Name is the hash of the text by which a library records a job. It differs between libraries.
type Name uint64

// Job describes the elements of a pop. The zero value stands for elements that are no jobs.
type Job struct {
	Receipt Receipt
	Name    Name // valid if Receipt.NeedsRecord
}

// MaxReturns is how often a job returns after its worker has given it up. It is then set aside, because a job that
// ends each worker would stop its queue.
const MaxReturns = 3

const (
	// DeadIndex is the key of a set, in each database, with the names of the queues from which jobs were set aside.
	DeadIndex = "ds:dead"
	// DeadPrefix and a queue's name are the key of those jobs. That key has the queue's type.
	DeadPrefix = DeadIndex + ":"
)
