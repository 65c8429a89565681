package respserver

// move is what a connection does in a turn of its event loop, or how it waits for one.
type move uint8

const (
	moveFeed        move = iota // read, and execute
	moveBuffer                  // read, and keep the input for later
	moveSpool                   // read, and keep the input outside the request budget
	moveUnspool                 // execute spooled input
	moveDiscard                 // read, and drop the input: a close with unread input would reset the connection
	moveResume                  // execute buffered input, or cancel a blocking command
	moveAdmit                   // get the memory for the EXEC of a large transaction, or for a command with many keys
	moveSlice                   // request the next slice of a long reply
	moveAwaitHangUp             // read nothing, but notice the client's end
	moveWait                    // read nothing: backpressure
	moveEnd
)

// facts are all that decides a connection's move, except the source and the admission of moveFeed and moveAdmit.
// They are collected anew for each decision, because any goroutine may change them while the connection is unlocked.
type facts struct {
	aborted    bool // the server has closed the connection
	hungUp     bool // the client has closed its side
	inputEnded bool // and all its input was read

	quitting bool // the session starts no more commands
	closing  bool // it has replied to all commands that it will run
	sent     bool // those replies have left, or can't

	full, runnable, multiRound, awaitsOthers bool // see resp.Session
	awaitsAdmission                          bool // see resp.Session.CountBytesToAdmit

	streaming   bool // a long reply needs its next slice
	wantsOutput bool // the client has read most of the last one
	behind      bool // unread replies exceed the client's share
	farBehind   bool // they exceed half of Config.MaxOutput, or must first move to the spool

	holdsLittle bool // its input is exempt from the request budget
	mayBuffer   bool // that budget has room for input that is not executed
	maySpool    bool // the client is a slow reader, and the spool has room for its input
}

// nextWithInput returns the move for input that has just been read. It may differ from the planned move.
func (f facts) nextWithInput() move {
	switch {
	case f.aborted, f.inputEnded, f.quitting, f.closing:
		return moveDiscard
	case f.full, f.awaitsOthers, f.behind && (f.mayBuffer || f.farBehind):
		return moveBuffer
	}
	return moveFeed
}

// next returns the move of a connection without new input.
func (f facts) next() move {
	takesInput := !f.inputEnded && !f.quitting && !f.multiRound
	switch {
	case f.aborted, f.closing && f.sent:
		return moveEnd
	case f.closing:
		return f.wait()
	case f.awaitsOthers && f.runnable: // no backpressure delays the cancellation of a blocking command
		return moveResume
	case f.streaming && f.wantsOutput:
		return moveSlice
	case f.awaitsReader() && takesInput && f.mayBuffer:
		return moveBuffer
	case f.awaitsReader() && takesInput && f.maySpool && (f.farBehind || f.streaming && !f.runnable):
		return moveSpool
	case f.behind && !f.multiRound && (f.inputEnded || f.farBehind):
		return f.wait()
	case f.runnable:
		return moveResume
	case f.awaitsAdmission && !f.streaming: // or its turn would wait for its client
		return moveAdmit
	case f.awaitsOthers && takesInput && (f.holdsLittle || f.mayBuffer): // the client's end may be behind its input
		return moveBuffer
	case f.full, f.awaitsOthers, f.quitting, f.inputEnded:
		return f.wait()
	}
	return moveFeed
}

// awaitsReader reports whether further commands should wait until the client has read replies.
func (f facts) awaitsReader() bool { return f.behind || f.streaming && f.full }

// wait returns the move of a connection that can neither run a command nor keep input.
func (f facts) wait() move {
	switch {
	case f.inputEnded:
		return moveWait
	case f.quitting, f.closing:
		return moveDiscard
	case (f.awaitsOthers || f.full) && !f.hungUp:
		return moveAwaitHangUp
	}
	return moveWait
}
