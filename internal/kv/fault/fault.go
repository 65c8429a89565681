package fault

// Kind is an error that clients must expect in normal operation. Clients identify it by its prefix.
type Kind uint8

// Error kinds. Except with Unknown, the failed request had no effect.
const (
	OK                Kind = iota
	NoServer               // no authoritative replica of the key is up
	Busy                   // a limit was reached; the client should retry
	Unknown                // the write may or may not have been applied
	NoJournal              // the request needs the journal, whose disk failed
	Corrupt                // the record is corrupt on every replica that responded
	NoSpace                // no replica of the key has space for the record
	NotServing             // the router is not allowed to serve, or not yet
	Starting               // a server of the key has not connected since the router started
	UnconfirmedVolume      // no server has ever connected to this router's volume
	MaybeReplaced          // the router was paused and may have been replaced
	NoBuffer               // a server of the key is down or full, and the router cannot buffer more for it

	NumKinds // number of kinds
)

// Prefix returns the first word of the error reply.
func (k Kind) Prefix() string {
	switch k {
	case NoServer:
		return "NOSERVER"
	case Busy, NoJournal, NoBuffer:
		return "BUSY"
	case Unknown:
		return "UNKNOWN"
	case Corrupt:
		return "ROTTEN"
	case NoSpace:
		return "OOM"
	case NotServing:
		return "NOTSERVING"
	case Starting, UnconfirmedVolume, MaybeReplaced:
		return "LOADING" // client libraries retry on this prefix
	}
	return "ERR"
}

// MaxMemory is Redis' error for a command rejected because of the maxmemory setting.
const MaxMemory = "OOM command not allowed when used memory > 'maxmemory'."

// Text returns the complete error reply, without the leading '-' of RESP.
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
	case Corrupt:
		return "ROTTEN the record is damaged on every copy that answered"
	case NoSpace:
		return "OOM no server of this key has room for it; nothing was done"
	case NotServing:
		return "NOTSERVING this router must not serve its clients (nothing was done); its health check and its log say why and what to do"
	case Starting:
		return "LOADING a server of this key has not come since the router started, nothing was done; try again"
	case UnconfirmedVolume:
		return "LOADING no server ever came to this router's volume, which may be the wrong one: it serves once a server is there (nothing was done)"
	case MaybeReplaced:
		return "LOADING the router stood still and may have been replaced: it serves once a server has answered it (nothing was done)"
	}
	return "ERR unexpected fault"
}

// Transient reports whether a retry may succeed soon without operator action.
func (k Kind) Transient() bool { return k.Prefix() == "BUSY" || k.Prefix() == "LOADING" }

// Error implements the error interface.
func (k Kind) Error() string { return k.Text() }
