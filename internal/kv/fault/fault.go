package fault

// Kind is an error that clients must expect in normal operation. Its prefix tells them which one it
// is.
type Kind uint8

// The kinds.
const (
	OK         Kind = iota
	NoServer        // no server that knows the newest record is up; nothing was written
	Busy            // a limit is reached; nothing was done; try again
	Unknown         // nobody knows whether the write happened
	NoJournal       // the journal's disk failed and the request needs it; nothing was done
	Rotten          // every copy that could answer found the record damaged
	NoRoom          // no copy of the key has room for the record; nothing was done
	NotServing      // the router may not serve, or not yet; nothing was done
	Starting        // a server of the key has not connected since the router started; nothing was done
	Stranger        // no server ever connected to this router's volume; nothing was done
	Doubt           // the router stood still, and another may have replaced it; nothing was done
	NoBuffer        // a server of the key is away or full, and the router can keep no more for it; nothing was done

	Kinds // how many there are
)

// Prefix is the first word of the error reply.
func (k Kind) Prefix() string {
	switch k {
	case NoServer:
		return "NOSERVER"
	case Busy, NoJournal, NoBuffer:
		return "BUSY"
	case Unknown:
		return "UNKNOWN"
	case Rotten:
		return "ROTTEN"
	case NoRoom:
		return "OOM"
	case NotServing:
		return "NOTSERVING"
	case Starting, Stranger, Doubt:
		return "LOADING" // client libraries know this prefix and try again
	}
	return "ERR"
}

// MaxMemory is Redis' error for a command that the setting maxmemory forbids.
const MaxMemory = "OOM command not allowed when used memory > 'maxmemory'."

// Text is the whole error reply, without the leading '-' of RESP.
func (k Kind) Text() string {
	switch k {
	case NoServer:
		return "NOSERVER no server that may speak for this key is up; nothing was written"
	case Busy:
		return "BUSY a limit is reached, nothing was done; try again"
	case NoBuffer:
		return "BUSY a server of this key is away or full, and the router can keep no more for it (its disk, --buffer-cap or --table-budget): nothing was done; bring the server back"
	case NoJournal:
		return "BUSY the router's journal failed and is not open again yet, nothing was done; try again"
	case Unknown:
		return "UNKNOWN the write may have happened"
	case Rotten:
		return "ROTTEN the record is damaged on every copy that answered"
	case NoRoom:
		return "OOM no server of this key has room for it; nothing was done"
	case NotServing:
		return "NOTSERVING this router must not serve its clients (nothing was done); its health check and its log say why and what to do"
	case Starting:
		return "LOADING a server of this key has not come since the router started, nothing was done; try again"
	case Stranger:
		return "LOADING no server ever came to this router's volume, which may be the wrong one: it serves once a server is there (nothing was done)"
	case Doubt:
		return "LOADING the router stood still and may have been replaced: it serves once a server has answered it (nothing was done)"
	}
	return "ERR unexpected fault"
}

// Passes reports whether the same request may succeed soon without anybody's help.
func (k Kind) Passes() bool { return k.Prefix() == "BUSY" || k.Prefix() == "LOADING" }

// Error makes Kind an error.
func (k Kind) Error() string { return k.Text() }
