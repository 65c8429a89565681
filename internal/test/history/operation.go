package history

// Kind is the type of an operation.
type Kind uint8

// The kinds of operations on one register.
const (
	Read Kind = iota
	Write
	Delete
)

// String returns the name used in findings.
func (k Kind) String() string {
	switch k {
	case Read:
		return "read"
	case Write:
		return "write"
	case Delete:
		return "delete"
	}
	return "invalid"
}

// Outcome is the conclusion that a client can draw from a reply.
type Outcome uint8

const (
	// OK is an acknowledged write or a successful read.
	OK Outcome = iota
	// Failed means that the operation definitely had no effect: it was not sent, or the store rejected it
	// (NOSERVER, BUSY, LOADING).
	Failed
	// Unknown means that the operation may have taken effect, or may do so later. It follows a timeout, a
	// broken connection or an UNKNOWN error.
	Unknown
)

// Operation is one command on one key.
type Operation struct {
	Key string
	// Value is the value written or read, and "" if absent. Written values are unique and not empty.
	Value string
	// Fault is the kind of error. It is empty if Outcome is OK.
	Fault string
	// Invoke is the time just before the request, and Return the time just after the reply or when the
	// client gave up. Both are nanoseconds since the start of the run, on one monotonic clock.
	Invoke, Return int64
	// Client identifies a logical client, which sends one operation at a time and none after an Unknown
	// outcome.
	Client  int32
	Kind    Kind
	Outcome Outcome
}
