package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/kv"
)

const errManyScripts = "ERR there is no room for the script: those of SCRIPT LOAD may have 4 MiB together, until SCRIPT FLUSH"

// doEval runs a script as one step. Keys that it does not declare are found out while it runs, so
// the order of its client's commands is kept by letting none begin meanwhile (row.exclusive).
func (s *Session) doEval(c *commandSpec, argv [][]byte) {
	p, text := s.scriptPart(c, argv, s.state.DB)
	if text != "" {
		s.fail(text)
		return
	}
	s.called = p.Script.(*script.Call)
	s.one(c, joinReply, step.OpMultiKey, nil).Statements = []step.Statement{p}
}

// finishScript sends the messages of a script that has ended. It counts its commands, and shows them
// to those who monitor.
func (s *Session) finishScript(c *script.Call) {
	s.countCalls(&c.Counts)
	for _, d := range c.Denied {
		s.noteDenial(d.Why, d.Object, s.state.User, "lua")
	}
	for _, d := range c.Done {
		line := s.showing(d.DB, "lua")
		for _, a := range d.Argv {
			line = appendQuoted(append(line, ' '), a)
		}
		s.host.WithBroker(func(b *pubsub.Broker) { b.Show(line) })
	}
	for _, argv := range c.Messages {
		s.host.WithBroker(func(b *pubsub.Broker) { b.Publish(kindOf(lookup(argv[0])), argv[1], argv[2]) })
	}
}

// receivers is how many clients a script's message reaches.
func (s *Session) receivers(shard bool, channel []byte) (n int) {
	k := pubsub.Channel
	if shard {
		k = pubsub.Shard
	}
	s.host.WithBroker(func(b *pubsub.Broker) { n = b.Receivers(k, channel) })
	return n
}

// scriptPart makes a script a part of a step. text is the error for the client, or "".
func (s *Session) scriptPart(c *commandSpec, argv [][]byte, db kv.DB) (p step.Statement, text string) {
	n, ok := command.ParseInt(argv[2])
	switch {
	case !ok:
		return p, command.ErrNotInteger
	case n > int64(len(argv)-3):
		return p, "ERR Number of keys can't be greater than number of args"
	case n < 0:
		return p, "ERR Number of keys can't be negative"
	case n > step.MaxKeys:
		return p, step.ErrTooManyKeys
	}
	var code *script.Script
	if strings.HasPrefix(c.name, "evalsha") {
		code, text = s.known(argv[1])
	} else {
		code, text = s.compile(argv[1])
	}
	if text != "" {
		return p, text
	}
	keys, args := argv[3:3+n], argv[3+n:]
	p.Script = &script.Call{
		Script: code, Keys: texts(keys), Args: texts(args), DB: db, ReadOnly: strings.HasSuffix(c.name, "_ro"),
		User: s.user, Seed: uint64(s.host.Micros()), Limits: s.limits.Script, Full: s.checks&HeedFull != 0,
		Receivers: s.receivers, Watched: s.checks&HeedMonitors != 0,
	}
	for _, k := range keys {
		p.Keys, p.DBs = append(p.Keys, k), append(p.DBs, db)
	}
	return p, ""
}

func texts(words [][]byte) []string {
	list := make([]string, len(words))
	for i, w := range words {
		list[i] = string(w)
	}
	return list
}

func (s *Session) known(sha []byte) (code *script.Script, text string) {
	s.host.Scripts(func(c *script.Cache) { code = c.Find(strings.ToLower(string(sha))) })
	if code == nil {
		return nil, "NOSCRIPT No matching script. Please use EVAL."
	}
	return code, ""
}

// compile returns the script with this source, and lets EVALSHA know it from now on.
func (s *Session) compile(source []byte) (code *script.Script, text string) {
	if code, _ = s.known([]byte(script.SHA(source))); code != nil {
		return code, ""
	}
	if code, text = script.Compile(source); text == "" {
		s.host.Scripts(func(c *script.Cache) { c.Add(code) })
	}
	return code, text
}

func (s *Session) doScriptLoad(_ *commandSpec, argv [][]byte) {
	code, text := s.load(argv[2])
	if text != "" {
		s.fail(text)
		return
	}
	s.answer(appendBulkString(s.replyBuffer(), code.SHA))
}

// load is compile for a script that EVALSHA must find until SCRIPT FLUSH.
func (s *Session) load(source []byte) (code *script.Script, text string) {
	code, text = s.compile(source)
	if text == "" {
		s.host.Scripts(func(c *script.Cache) {
			if !c.Load(code) {
				text = errManyScripts
			}
		})
	}
	return code, text
}

func (s *Session) doScriptExists(_ *commandSpec, argv [][]byte) {
	b := appendArray(s.replyBuffer(), len(argv)-2)
	for _, sha := range argv[2:] {
		code, _ := s.known(sha)
		b = appendBool(b, code != nil)
	}
	s.answer(b)
}

func (s *Session) doScriptFlush(_ *commandSpec, argv [][]byte) {
	if !flushMode(argv[2:]) {
		s.fail("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	s.host.Scripts((*script.Cache).Flush)
	s.ok()
}

// doScriptKill has nothing to end: while a script runs, no other command does.
func (s *Session) doScriptKill(*commandSpec, [][]byte) {
	s.fail("NOTBUSY No scripts in execution right now.")
}

// doFunctionFlush deletes no function, for there are none. Test suites begin with it.
func (s *Session) doFunctionFlush(_ *commandSpec, argv [][]byte) {
	if !flushMode(argv[2:]) {
		s.fail("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
		return
	}
	s.ok()
}

// flushMode reports whether the arguments of a flush are right: none, or one of two words.
func flushMode(args [][]byte) bool {
	return len(args) == 0 || len(args) == 1 && (command.EqualFold(args[0], "async") || command.EqualFold(args[0], "sync"))
}
