package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// Session is the Redis session of one client. It parses what the client sent, turns it into
// requests, and puts the answers in the order of the commands. It does no I/O and reads no clock.
// It is not safe for concurrent use: whoever owns the socket keeps a lock.
//
// Invariants:
//  1. Answers leave in the order of the commands, each exactly once.
//  2. A command that goes over the whole store is alone. It begins when nothing is pending, and
//     nothing more is parsed until it is done.
//  3. The keys and values in the requests of one Feed or Resume stay valid until the next call. By
//     then the core must have been given them.
type Session struct {
	host   Host
	limits *Limits
	id     step.ConnID

	parser   parser
	input    []byte // received bytes, of which some are not parsed yet
	heldFrom int    // where the bytes that are not parsed begin
	parked   bool   // parsing stopped before the end of the received bytes
	parsing  int    // length of the input when parsing began
	wait     waitFor
	pause    Checks // why the next command waits, if wait is waitPause
	argv     [][]byte
	args     command.Args
	batch    []step.Input // requests made during Feed or Resume

	replies ring
	barrier uint64 // position in ring of the latest barrier: see commit.go
	out     []byte // answers to send
	shares  []Share
	behind  int // bytes of answers that wait for an earlier answer
	spare   [][]byte
	local   bool // the answer being made goes straight to out
	fanout  fan

	expected int // estimated length of a value: see roomFor
	values   int // values that were asked for and have not arrived
	wanted   int // values that the waiting command will ask for
	window   int // bytes of values that may be asked for at a time; one command alone may exceed it
	gathered int // bytes collected so far for the answer of a fan

	state    State
	checks   Checks // why the next command needs a second look
	tracking tracking
	running  *commandSpec // the command that is being executed
	called   *script.Call // the script that was called last, outside of a transaction
	began    int64        // when the commands being executed were taken up, microseconds
	counts   Counts
	longest  longest
	mute     mute
	trusted  bool      // authenticated
	user     *acl.User // nil: he may do everything
	multi    transaction
	watching bool

	captured  []byte // see capture
	capturing bool
	quitting  bool // nothing more is read; the connection closes when all is answered
	ended     bool // the client sends no more; the connection closes when all is answered
}

// State is what CLIENT LIST shows of a session.
type State struct {
	DB            kv.DB
	Resp3         bool
	Name          string
	User          string
	LibName       string
	LibVersion    string
	Command       string
	NoEvict       bool
	NoTouch       bool
	Paused        bool // a command waits for the end of a pause
	Subscriptions Subscriptions
	InputBytes    int // received and not parsed yet
	Unanswered    int // length of the commands that wait for an answer
	OutputBytes   int // answered and not sent yet
}

type waitFor uint8

const (
	waitNothing waitFor = iota
	waitDrained         // until no command is pending
	waitValues          // until fewer values are under way
	waitPause           // until the clients' pause is over
)

// New returns the session of a connection. All sessions share limits and host.
func New(id step.ConnID, limits *Limits, host Host) *Session {
	s := &Session{host: host, limits: limits, id: id, expected: limits.MaxValue, window: limits.ValueWindow}
	s.parser.limits = limits
	s.welcome()
	return s
}

// Feed takes bytes from the client, appends the requests that they make to in, and returns it. The
// caller must not reuse data until the core has been given the requests. Feed must not be called
// while the session is Full.
func (s *Session) Feed(data []byte, in []step.Input) []step.Input {
	s.batch = in
	if s.heldFrom < len(s.input) {
		s.compact()
		s.hold(data)
		s.parseHeld()
	} else {
		if cap(s.input) > keepBuffer {
			s.input = nil
		}
		n := s.parse(data)
		s.input, s.heldFrom = append(s.input[:0], data[n:]...), 0
	}
	in, s.batch = s.batch, nil
	return in
}

// Keep stores bytes for a later Resume, even if the session is Full. It must not be called while
// Midway.
func (s *Session) Keep(data []byte) {
	s.compact()
	s.hold(data)
	s.parked = true
}

// Resume goes on with the bytes that were received before, or with the next round of a command that
// needs several. Call it when the session is Runnable.
func (s *Session) Resume(in []step.Input) []step.Input {
	s.batch = in
	if s.fanout != nil {
		s.fanout.issue(s)
	} else {
		s.compact()
		s.parseHeld()
	}
	in, s.batch = s.batch, nil
	return in
}

// Full reports whether Feed must not be called: too much is pending, or the client is leaving.
func (s *Session) Full() bool { return s.parked || s.blocked() }

// Runnable reports whether Resume has something to do.
func (s *Session) Runnable() bool {
	if s.fanout != nil {
		return s.fanout.runnable()
	}
	return s.parked && !s.blocked()
}

// Midway reports whether a command that needs several rounds is under way.
func (s *Session) Midway() bool { return s.fanout != nil }

// Out returns the answers that are ready to be sent, in order. Call Sent afterwards.
func (s *Session) Out() []byte { return s.out }

// Share is a large value, or the long text of a message. It is not copied into Out, but sent between
// its bytes.
type Share struct {
	At     int // the value comes after so many bytes of Out
	Value  []byte
	Counts bool // what Complete returned for it
}

// Shares returns the values that belong to Out, in order. Nobody may change them.
func (s *Session) Shares() []Share { return s.shares }

func (s *Session) share(value []byte, counts bool) {
	if value != nil {
		s.shares = append(s.shares, Share{len(s.out), value, counts})
		s.out = append(s.out, "\r\n"...)
	}
}

// Behind is the length of the answers that wait for an earlier one.
func (s *Session) Behind() int { return s.behind }

// Sent forgets what Out and Shares returned.
func (s *Session) Sent() {
	s.publish()
	clear(s.shares)
	s.shares = s.shares[:0]
	if cap(s.out) > keepBuffer {
		s.out = nil
	}
	s.out = s.out[:0]
}

// Closing reports whether the connection is to be closed once Out is sent.
func (s *Session) Closing() bool {
	return s.replies.len() == 0 && (s.quitting || s.ended && !s.parked)
}

// Quit makes the session answer what is pending and read no more.
func (s *Session) Quit() { s.quitting = true }

// End tells the session that the client will send nothing more. The session closes once everything
// received is executed and answered.
func (s *Session) End() { s.ended = true }

// Partial reports whether a command has arrived only in part.
func (s *Session) Partial() bool {
	return !s.parked && (s.heldFrom < len(s.input) || s.parser.skipping)
}

// Holds is how many bytes of memory the session needs for commands that are not answered, and for
// answers that wait for an earlier one.
func (s *Session) Holds() int {
	held := len(s.input) - s.heldFrom
	if held > keepBuffer {
		held = cap(s.input)
	}
	return held + s.replies.bytes + s.behind
}

// SetWindow limits the bytes of values that may be under way. It can only lower Limits.ValueWindow.
// A command may exceed it when no other value is under way.
func (s *Session) SetWindow(bytes int) { s.window = min(bytes, s.limits.ValueWindow) }

// Wants is how large the window must be for the command that waits for room; 0: none waits.
func (s *Session) Wants() int {
	if s.wait != waitValues || !s.parked {
		return 0
	}
	return (s.values + s.wanted) * s.expected
}

// Expects is how many bytes the values under way will probably have.
func (s *Session) Expects() int { return s.values * s.expected }

// Answers is how many bytes of answers the session holds: ready, waiting for an earlier one, or not
// complete.
func (s *Session) Answers() int { return len(s.out) + s.behind + s.gathered }

// Waits reports whether the client waits for an answer, or to be told something.
func (s *Session) Waits() bool {
	return s.replies.len() > 0 || s.Full() || s.state.Subscriptions.subscribed() || s.state.Subscriptions.Monitors
}

// State is what CLIENT LIST shows.
func (s *Session) State() State {
	st := s.state
	st.Paused = s.wait == waitPause
	st.InputBytes = len(s.input) - s.heldFrom
	st.Unanswered, st.OutputBytes = s.replies.bytes, len(s.out)+s.behind
	return st
}

// Shrink frees the memory that an idle session does not need.
func (s *Session) Shrink() {
	if s.replies.len() > 0 || s.fanout != nil {
		return
	}
	s.replies.slots, s.spare, s.argv, s.counts = nil, nil, nil, Counts{}
	if s.heldFrom == len(s.input) {
		s.input, s.heldFrom = nil, 0
	}
	if len(s.out) == 0 {
		s.out = nil
	}
}

// compact moves the bytes that are not parsed to the front of their buffer, if they fit into the
// space before them. No request refers to that space any more.
func (s *Session) compact() {
	if s.heldFrom == 0 || s.heldFrom < len(s.input)-s.heldFrom {
		return
	}
	n := copy(s.input, s.input[s.heldFrom:])
	s.input, s.heldFrom = s.input[:n], 0
	if n == 0 && cap(s.input) > keepBuffer {
		s.input = nil
	}
}

func (s *Session) parseHeld() {
	before := len(s.batch)
	s.heldFrom += s.parse(s.input[s.heldFrom:])
	s.giveAway(s.batch[before:])
}

// blocked reports whether no command can be taken now.
func (s *Session) blocked() bool {
	switch {
	case s.quitting, s.fanout != nil, s.replies.len() >= s.limits.MaxPending, len(s.out)+s.behind > s.limits.MaxOut:
		return true
	case s.wait == waitDrained:
		return s.replies.len() > 0
	case s.wait == waitValues:
		return !s.roomFor(s.wanted)
	case s.wait == waitPause:
		_, heed := s.host.Begin()
		return heed&s.pause != 0
	}
	return false
}

// parse executes the commands in b, and returns how many bytes it is done with.
func (s *Session) parse(b []byte) int {
	s.parked, s.parsing = false, len(b)
	s.listen()
	s.wait = waitNothing
	from := 0
	for {
		if s.blocked() {
			s.parked = from < len(b) && !s.quitting
			break
		}
		o := s.parser.next(b[from:], s.trusted)
		if o == more {
			return from + s.parser.skipped()
		}
		if o == ready && !s.take(b[from:]) {
			s.parser.reset()
			s.parked = true
			break
		}
		s.settle(o)
		from += s.parser.pos
		s.parser.reset()
	}
	if s.quitting {
		return len(b)
	}
	return from
}

// settle answers input that can't be executed.
func (s *Session) settle(o outcome) {
	switch o {
	case refused:
		s.answer(appendError(s.replyBuffer(), s.parser.refusalText(lookup(s.parser.refusal.name))))
	case failed:
		s.answer(appendError(s.replyBuffer(), s.parser.failure))
		s.quitting = true
	}
}

// take executes the command that was parsed. It returns false if the command must wait.
func (s *Session) take(b []byte) bool {
	if cap(s.argv) > keepArguments {
		s.argv = nil
	}
	s.argv = s.parser.arguments(b, s.argv[:0])
	return s.dispatch()
}
