package acl

import (
	"maps"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
)

// Access is what a command does with a key.
type Access uint8

// The kinds of access. A command that asks no more than whether a key exists needs neither.
const (
	Read Access = 1 << iota
	Write
)

// all matches every key, or channel.
const all = "*"

// keys are those that a pattern matches.
type keys struct {
	pattern string
	access  Access
}

func (k keys) String() string {
	return [...]string{Read: "%R~", Write: "%W~", Read | Write: "~"}[k.access] + k.pattern
}

// Selector is a set of rules: it allows a command if all of them do.
type Selector struct {
	keys     []keys
	channels []string // patterns
	rules    []string // about commands: the later one counts

	commands map[string]bool     // that are allowed, as the rules say
	first    map[string][]string // likewise, if their first argument is one of these
}

// newSelector allows nothing, but for all channels if the store's setting says so.
func newSelector(allChannels bool) *Selector {
	s := &Selector{commands: map[string]bool{}, first: map[string][]string{}}
	s.apply("-@all")
	if allChannels {
		s.channels = []string{all}
	}
	return s
}

func (s *Selector) clone() *Selector {
	return &Selector{
		keys: slices.Clone(s.keys), channels: slices.Clone(s.channels), rules: slices.Clone(s.rules),
		commands: maps.Clone(s.commands), first: maps.Clone(s.first),
	}
}

// equal reports whether both selectors allow the same. Their rules about commands may differ.
func (s *Selector) equal(o *Selector) bool {
	return slices.Equal(s.keys, o.keys) && slices.Equal(s.channels, o.channels) &&
		maps.Equal(s.commands, o.commands) && maps.EqualFunc(s.first, o.first, slices.Equal)
}

func (s *Selector) allKeys() bool {
	return len(s.keys) == 1 && s.keys[0] == keys{all, Read | Write}
}

func (s *Selector) allChannels() bool { return len(s.channels) == 1 && s.channels[0] == all }

// allCommands is also true of a selector from which something was taken that is not here.
func (s *Selector) allCommands() bool { return len(s.commands) == len(command.Names()) }

// set applies a rule. It returns what is wrong with it, or "".
func (s *Selector) set(rule string) string {
	switch lower := strings.ToLower(rule); {
	case lower == "allkeys", rule == "~*":
		s.keys = []keys{{all, Read | Write}}
	case lower == "resetkeys":
		s.keys = nil
	case lower == "allchannels", rule == "&*":
		s.channels = []string{all}
	case lower == "resetchannels":
		s.channels = nil
	case lower == "allcommands", lower == "+@all":
		s.rules = nil
		s.apply("+@all")
	case lower == "nocommands", lower == "-@all":
		s.rules = nil
		s.apply("-@all")
	case rule[0] == '~', rule[0] == '%':
		return s.addKeys(rule)
	case rule[0] == '&':
		return s.addChannels(rule[1:])
	case rule[0] == '+', rule[0] == '-':
		return s.addCommands(lower)
	default:
		return errSyntax
	}
	return ""
}

func (s *Selector) addKeys(rule string) string {
	letters, pattern, found := strings.Cut(rule, "~")
	k := keys{pattern: pattern}
	switch strings.ToUpper(letters) {
	case "", "%RW", "%WR":
		k.access = Read | Write
	case "%R":
		k.access = Read
	case "%W":
		k.access = Write
	}
	switch {
	case s.allKeys():
		return errAllKeys
	case !found, k.access == 0, blank(pattern):
		return errSyntax
	}
	if i := slices.IndexFunc(s.keys, func(o keys) bool { return o.pattern == pattern }); i >= 0 {
		s.keys[i].access |= k.access
	} else {
		s.keys = append(s.keys, k)
	}
	if every := (keys{all, Read | Write}); slices.Contains(s.keys, every) {
		s.keys = []keys{every} // no pattern may follow it in a file
	}
	return ""
}

func (s *Selector) addChannels(pattern string) string {
	switch {
	case s.allChannels():
		return errAllChannels
	case blank(pattern):
		return errSyntax
	case !slices.Contains(s.channels, pattern):
		s.channels = append(s.channels, pattern)
	}
	return ""
}

// addCommands adds a rule such as +get, -@write, +config|get or +select|0. It takes the place of those about
// the same and its parts.
func (s *Selector) addCommands(rule string) string {
	what := rule[1:]
	if text := fault(rule[0] == '+', what); text != "" {
		return text
	}
	others := slices.DeleteFunc(slices.Clone(s.rules), func(old string) bool {
		return old[1:] == what || strings.HasPrefix(old[1:], what+"|")
	})
	if len(others) < len(s.rules) {
		s.rules = nil
		for _, old := range others {
			s.apply(old)
		}
	}
	news := func(name string) bool { return s.commands[name] != (rule[0] == '+') || s.first[name] != nil }
	if !known(what) || slices.ContainsFunc(covered(what), news) {
		s.apply(rule)
	}
	return ""
}

func known(name string) bool { return command.Describe(name).Arity != 0 }

// fault is what is wrong with the command or category that a rule names, or "".
func fault(allow bool, what string) string {
	if isAbsent(what) {
		return ""
	}
	if category, is := strings.CutPrefix(what, "@"); is {
		if !slices.Contains(Categories, category) {
			return errUnknown
		}
		return ""
	}
	if known(what) {
		return ""
	}
	name, _, _ := strings.Cut(what, "|")
	if !known(name) {
		return errUnknown + command.StringsOnly
	}
	name, arg := what[:strings.LastIndexByte(what, '|')], what[strings.LastIndexByte(what, '|')+1:]
	switch {
	case !allow, !known(name), len(command.Parts(name)) > 0:
		return errUnknown
	case strings.Contains(name, "|"):
		return "Allowing first-arg of a subcommand is not supported"
	case arg == "":
		return errSyntax
	}
	return ""
}

// apply adds a rule about commands to those of before.
func (s *Selector) apply(rule string) {
	s.rules = append(s.rules, rule)
	what := rule[1:]
	for _, name := range covered(what) {
		delete(s.first, name)
		if delete(s.commands, name); rule[0] == '+' {
			s.commands[name] = true
		}
	}
	if name, arg, is := strings.Cut(what, "|"); is && !known(what) && !isAbsent(what) {
		s.first[name] = slices.Concat(s.first[name], []string{arg})
	}
}

// covered are the commands that a rule is about. A command brings its subcommands along.
func covered(what string) []string {
	if category, is := strings.CutPrefix(what, "@"); is {
		return members[category]
	}
	if !known(what) {
		return nil
	}
	return append([]string{what}, command.Parts(what)...)
}

// members are the commands of each category. In one, too, a command brings its subcommands along, as in
// Redis.
var members = func() map[string][]string {
	m := map[string][]string{"all": command.Names()}
	for _, name := range command.Names() {
		for category := range strings.FieldsSeq(command.Describe(name).ACL) {
			m[category] = append(append(m[category], name), command.Parts(name)...)
		}
	}
	return m
}()

// Categories are those of Redis 7, in its order.
var Categories = strings.Fields("keyspace read write set sortedset list hash string bitmap hyperloglog geo stream " +
	"pubsub admin fast slow blocking dangerous connection transaction scripting")

// Rules are the fields of ACL GETUSER.
func (s *Selector) Rules() (commands, keys, channels string) {
	var keyRules, channelRules []string
	for _, k := range s.keys {
		keyRules = append(keyRules, k.String())
	}
	for _, pattern := range s.channels {
		channelRules = append(channelRules, "&"+pattern)
	}
	return strings.Join(s.rules, " "), strings.Join(keyRules, " "), strings.Join(channelRules, " ")
}

// String has the rules as ACL LIST shows them.
func (s *Selector) String() string {
	commands, keys, channels := s.Rules()
	if !s.allChannels() {
		channels = "resetchannels " + channels
	}
	return strings.Join(splitRules(keys+" "+channels+" "+commands), " ")
}

const asciiSpace = " \t\n\v\f\r"

// blank reports whether a text has what would end it in a file.
func blank(text string) bool { return strings.ContainsAny(text, asciiSpace+"\x00") }
