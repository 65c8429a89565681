package jobs

import (
	"bytes"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// Settings has the operator's choices. The zero value protects the jobs of the known libraries.
type Settings struct {
	Off      bool     // nothing is a job
	Declared []string // patterns of further keys whose elements are jobs
	OnClose  []string // patterns of the keys whose jobs an orderly close does not confirm
}

// Pop is what the front end knows about a pop from one key. The zero value means that it takes no job.
type Pop uint8

// The properties of a Pop.
const (
	MayBeKnown     Pop = 1 << iota // a library fetches with this command from such a key
	Declared                       // Settings.Declared names the key
	OnClose                        // Settings.OnClose names the key
	ByWriter                       // the connection has written before, and the pop is not pipelined
	AfterHeartbeat                 // the connection has sent a command for which IsHeartbeat is true
	OfHuey                         // Huey fetches like this, on a connection that its threads share
	// Ambiguous means that other programs pop like this too, so only the element shows a job. The pop must then not
	// wait for anything that concerns jobs, and says nothing about earlier ones.
	Ambiguous
)

// Add returns the Pop of a command that also pops from another key. It is ambiguous only if no key expects a job.
func (p Pop) Add(other Pop) Pop {
	if p.ExpectsJob() || other.ExpectsJob() {
		return (p | other) &^ Ambiguous
	}
	return p | other
}

// ExpectsJob reports whether the pop is known to be a worker's.
func (p Pop) ExpectsJob() bool { return p != 0 && p&Ambiguous == 0 }

// Classify describes a pop from a key. fetch is the command's name, or Script.
func (s *Settings) Classify(fetch string, key []byte, byWriter bool) (p Pop) {
	if s.Off || bytes.HasPrefix(key, []byte(DeadPrefix)) {
		return 0
	}
	isQueue := matchesAny(s.Declared, key)
	if isQueue {
		p |= Declared
	}
	for i := range libraries {
		if l := &libraries[i]; l.fetches(fetch, key) {
			p |= MayBeKnown
			isQueue = isQueue || !l.isAmbiguous
			if l.isHuey {
				p |= OfHuey
			}
		}
	}
	if p == 0 {
		return 0
	}
	if !isQueue {
		p |= Ambiguous
	}
	if matchesAny(s.OnClose, key) {
		p |= OnClose
	}
	if byWriter {
		p |= ByWriter
	}
	return p
}

// Recognize judges what a pop has taken. element is nil unless the pop was for a single element of a list, or a
// script's for one member. The time is linear in the element's length, and no memory is allocated.
func Recognize(p Pop, fetch string, key, element []byte) Job {
	if p&MayBeKnown != 0 {
		if job, hasRow := recognizeKnown(p, fetch, key, element); hasRow {
			return job
		}
	}
	switch {
	case p&Declared == 0:
		return Job{}
	case p&OnClose != 0:
		return Job{Receipt: ByWindow}
	}
	return Job{Receipt: ByClose}
}

func recognizeKnown(p Pop, fetch string, key, element []byte) (_ Job, hasRow bool) {
	e := envelope{text: element}
	for i := range libraries {
		l := &libraries[i]
		if !l.fetches(fetch, key) || p&l.needs != l.needs || !l.accepts(&e) {
			continue
		}
		job := Job{Receipt: l.receipt}
		if p&OnClose != 0 && l.onClose != NoJob {
			job.Receipt = l.onClose
		}
		if job.Receipt.NeedsRecord() {
			job.Name = l.record.hashName(e.findText(l.record.name))
		}
		return job, true
	}
	return Job{}, false
}

func (l *library) fetches(fetch string, key []byte) bool {
	return l.fetch == fetch && matches(l.key, key)
}

func (l *library) accepts(e *envelope) bool {
	if l.record != nil && e.text == nil { // a record names one element
		return false
	}
	return e.hasAll(l.fields) && (l.lacks == field{} || e.find(l.lacks) == nil)
}

func (r *record) hashName(name []byte) Name { return Name(xxh3.HashSeed(name, xxh3.HashString(r.key))) }

// ListRecordedNames appends the names for which the command ZADD key score member may be the record, the most specific
// one of each library first. The command records one job at most.
func ListRecordedNames(names []Name, key, member []byte) []Name {
	for _, r := range records {
		if !matches(r.key, key) {
			continue
		}
		names = append(names, r.hashName(member))
		if name, ok := r.cutSuffix(member); ok {
			names = append(names, r.hashName(name))
		}
	}
	return names
}

func (r *record) cutSuffix(member []byte) (name []byte, ok bool) {
	colon := len(member) - r.suffixDigits - 1
	if r.suffixDigits == 0 || colon < 0 || member[colon] != ':' {
		return nil, false
	}
	return member[:colon], len(bytes.TrimLeft(member[colon+1:], "0123456789abcdef")) == 0
}

// IsTakenInRanges reports whether a library's script takes a range of jobs from the key. Other scripts remove ranges
// only to trim a key, and must not pay for reading them.
func IsTakenInRanges(key []byte) bool { return matches(hueySchedule, key) }

// IsSignOff reports whether an SREM on the key is that of a process of Sidekiq which exits in order.
func IsSignOff(key []byte) bool {
	return string(key) == "processes" || bytes.HasSuffix(key, []byte(":processes"))
}

// IsHeartbeat reports whether a command is the one with which a worker of RQ precedes its pops. A replayed log has
// PEXPIREAT instead.
func IsHeartbeat(name string, argv [][]byte) bool {
	return name == "expire" && bytes.HasPrefix(argv[1], []byte("rq:worker:"))
}

func matchesAny(patterns []string, key []byte) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, key) })
}

func matches(pattern string, key []byte) bool {
	match, _ := spec.Match([]byte(pattern), key)
	return match
}
