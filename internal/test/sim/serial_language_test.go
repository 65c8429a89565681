package sim

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp/resptest"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// The notation of a client of TestRepliesMatchASerialOrder:
//
//	A > B            B is sent after the reply to A
//	A | B            a pipeline
//	A ; B            a transaction; after "multi", one that depends on WATCH
//	unordered A      A as step.Input.Unordered
//	@1 A             A in database 1
//	open KEYS : …    a serialScript that may access undeclared keys; "closed" promises not to
//	eval KEYS : …    a Lua script
//	listed K         1 if a listing of the key's partition has it
//	counted K        the number of keys in the key's partition
//	keys PATTERN     KEYS, as the front end runs it (serial_listing_test.go)
//	dbsize           DBSIZE, in the same way
//	barrier, kill    step.OpSettled and step.OpKill
//	turn             step.OpTurn; with one, ">" also continues at step.ReplyStaged
//	servers, dump …  see serialAdminRequests
//
// K, L and M are the three keys in any order, N is a number, F and G are fields, T is the trial's time of
// expiry, and X and Y are large values of one length. WIDE is many absent keys, FIELDS all fields, MANY fills
// several pages, and NEW is the ID ">". The key "jobs" is a job queue, and each J is a new job
// (serial_jobs_test.go). Two single quotes are the empty string, and Z is the longest value that is not large.

const serialFields = 40

func joinNumbers(numbers []int) string { return strings.Trim(fmt.Sprint(numbers), "[]") }

// expand replaces the placeholders of a client with random values.
func (w *serialTrial) expand(client string) string {
	order, n := w.rng.Perm(len(w.keys)), 1+w.rng.IntN(9999)
	if w.rng.IntN(3) == 0 || w.mix.obstacles != nil {
		slices.Sort(order) // so that more clients meet at one key
	}
	replace := func(name string, draw func() any) {
		if strings.Contains(client, name) {
			client = strings.ReplaceAll(client, name, fmt.Sprint(draw()))
		}
	}
	for _, name := range []string{"FIELDS", "MANY", "WIDE"} {
		replace(name, func() any { return joinNumbers(w.rng.Perm(serialFields)) })
	}
	replace("NEW", func() any { return "\t>" }) // the tab distinguishes it from the separator
	for i, name := range []string{"K", "L", "M"} {
		replace(name, func() any { return w.keys[order[i]] })
	}
	replace("N", func() any { return n })
	replace("T", func() any { return w.expiry })
	for _, name := range []string{"F", "G"} {
		replace(name, func() any { return w.rng.IntN(serialFields) })
	}
	for i, name := range []string{"X", "Y"} {
		replace(name, func() any { return strings.Repeat(string(rune('a'+n%20+i)), wire.LargeValue+1) })
	}
	replace("Z", func() any { return strings.Repeat(string(rune('a'+n%20)), wire.LargeValue) })
	for strings.Contains(client, "J") {
		w.jobNumber++
		client = strings.Replace(client, "J", fmt.Sprint("job", w.jobNumber), 1)
	}
	return client
}

// serialAdminRequests are the requests of operators and tools. They must not disturb the other clients.
var serialAdminRequests = map[string]struct {
	in    step.Input
	reply step.ReplyCode // in a trial without faults
}{
	"why":         {step.Input{Op: step.OpWhy, Key: []byte("x")}, step.ReplyWhy},
	"servers":     {step.Input{Op: step.OpServers}, step.ReplyServers},
	"converged":   {step.Input{Op: step.OpConverged, Args: command.Args{N: 1}}, step.ReplyConverged},
	"keyspace":    {step.Input{Op: step.OpKeyspace}, step.ReplyKeyspace},
	"scrub":       {step.Input{Op: step.OpScrub}, step.ReplyScrub},
	"record loss": {step.Input{Op: step.OpRecordLoss, Args: command.Args{Value: []byte("a restore")}}, step.ReplyLoss},
	"accept loss": {step.Input{Op: step.OpLoss, Args: command.Args{Value: []byte{1}}}, step.ReplyLoss},
	"format":      {step.Input{Op: step.OpFormat}, step.ReplyFormat},
	"resizing":    {step.Input{Op: step.OpResize, Args: command.Args{Value: status.AppendResize(nil, status.Resize{})}}, step.ReplyResize},
	"dump":        {step.Input{Op: step.OpFeed, Args: command.Args{N: step.DumpOpen}}, command.OK},
	"read dump":   {step.Input{Op: step.OpFeed, Args: command.Args{N: step.DumpRead}}, command.Bulk},
}

func cutDatabase(line string) (kv.DB, string) {
	if rest, found := strings.CutPrefix(line, "@1 "); found {
		return 1, rest
	}
	return 0, line
}

func findCommand(argv [][]byte) *command.Command {
	name, subcommand := string(argv[0]), string(argv[0])+"|"+string(argv[1])
	return command.Table[slices.IndexFunc(command.Table, func(c *command.Command) bool { return c.Name == name || c.Name == subcommand })]
}

// parseRequest returns the request that the front end would send.
func (w *serialWorld) parseRequest(line string) step.Input {
	if request, isAdmin := serialAdminRequests[line]; isAdmin {
		return request.in
	}
	switch verb, key, _ := strings.Cut(line, " "); verb {
	case "unordered":
		in := w.parseRequest(key)
		in.Unordered = true
		return in
	case "counted":
		p := kv.HashKey(0, []byte(key)).Partition()
		set := wire.AppendPartitions(nil, func(other kv.Partition) bool { return other == p })
		return step.Input{Op: step.OpCount, Partition: p, Key: []byte(key), Args: command.Args{Value: set}}
	case "flushdb":
		return step.Input{Op: step.OpFlush, Gated: true}
	case "swapdb":
		return step.Input{Op: step.OpSwap, Args: command.Args{N: 1}}
	case "kill":
		return step.Input{Op: step.OpKill, Args: command.Args{N: int64(command.Eval)}}
	case "barrier":
		return step.Input{Op: step.OpSettled}
	case "keys", "dbsize": // for the model
		return step.Input{Op: step.OpListRange, Partition: kv.Partitions - 1, Args: command.Args{N: 1000}}
	case "listed":
		hash := kv.HashKey(0, []byte(key))
		return step.Input{Op: step.OpList, Partition: hash.Partition(), Hash: hash, Key: []byte(key), Args: command.Args{N: 1}}
	}
	if db, rest := cutDatabase(line); rest == "turn" {
		return step.Input{Op: step.OpTurn, DB: db}
	}
	in := step.Input{Op: step.OpMultiKey}
	line, in.Watched = strings.CutPrefix(line, "multi ")
	in.DB, _ = cutDatabase(line)
	for statement := range strings.SplitSeq(line, " ; ") {
		in.Statements = append(in.Statements, w.parseSerialStatement(statement))
	}
	switch p := in.Statements[0]; {
	case len(in.Statements) > 1 || in.Watched:
		in.Op = step.OpExec
	case strings.HasPrefix(line, "brpop") || strings.HasPrefix(line, "xread"):
		in.Op = step.OpBlocking
	case p.Script == nil && len(p.Keys) == 1 && p.Cmd.Run != nil:
		return step.Input{Cmd: p.Cmd, DB: in.DB, Key: p.Keys[0], Args: p.Args[0], MayStream: true}
	}
	return in
}

// markWatch tells the core whether a WATCH is the first of its client.
func markWatch(in *step.Input, first bool) {
	args := &in.Args
	if in.Op != step.OpCommand {
		args = &in.Statements[0].Args[0]
	}
	args.N = step.FurtherWatch
	if first {
		args.N = step.FirstWatch
	}
}

func (w *serialWorld) parseSerialStatement(line string) step.Statement {
	db, line := cutDatabase(line)
	head, body, _ := strings.Cut(line, " : ")
	argv := splitWords(head)
	switch verb := string(argv[0]); verb {
	case "eval", "flushdb":
		return w.parseStatement(line)
	case "open", "closed":
		script := &serialScript{world: w, steps: strings.Split(body, " , "), closed: verb == "closed"}
		return step.Statement{Script: script, Keys: argv[1:], DBs: make([]kv.DB, len(argv)-1)}
	}
	var args command.Args
	cmd := findCommand(argv)
	if text := cmd.ParseArgs(argv, &args, 2); text != "" {
		w.t.Fatalf("%s: %s", line, text)
	}
	p := step.NewStatement(cmd, argv, &args, db)
	for i, key := range p.Keys {
		if string(key) == serialJobQueue && cmd.Pops {
			p.Args[i].Redeliver = jobs.Declared
		}
	}
	return p
}

// serialScript is a script that costs far less than Lua. Its reply lists those of its steps. A step is a
// command, in which $ stands for the previous integer reply, or one of the words in Run.
type serialScript struct {
	world    *serialWorld
	steps    []string
	closed   bool
	exported string // the replies that it has last revealed outside the store
}

const errSerialScript = "ERR the script has failed; nothing was done"

func (s *serialScript) Cost() int64              { return 0 }
func (s *serialScript) DeclaresKeys() bool       { return s.closed }
func (s *serialScript) Kind() command.ScriptKind { return command.Eval }

func (s *serialScript) Run(store command.Store) (command.Reply, string) {
	var all command.Folded
	var last command.Reply
	result := func() command.Reply { return command.Reply{Kind: command.Array, N: all.N, Bytes: all.Bytes} }
	for _, line := range s.steps {
		db, line := cutDatabase(line)
		reply := command.Reply{Kind: command.OK}
		switch verb, operand, _ := strings.Cut(line, " "); verb {
		case "else": // ends the script unless the previous reply is nil
			if last.Kind != command.Nil {
				return result(), ""
			}
		case "fail":
			return command.Reply{}, errSerialScript
		case "slice":
			store.Work(s.world.Config.Trees.Work + 1)
		case "spin":
			for range 12 {
				store.Work(s.world.Config.Trees.Work + 1)
			}
		case "hold": // a percentage of the memory budget
			percent, _ := strconv.ParseInt(operand, 10, 64)
			if !store.Hold(s.world.Config.TxnBytes * percent / 100) {
				return command.Reply{}, errSerialScript
			}
		case "chain": // enough new keys for a lookahead
			store.RequireExactRun()
			for i := range 10 {
				runScriptCommand(store, db, fmt.Sprint("get link", all.N, i))
			}
		case "export":
			store.RequireExactRun()
			s.exported = formatAnswer(&step.Reply{Code: command.Array}, all.Bytes)
			return result(), ""
		case "publish":
			store.NoteMessage()
		case "flushdb":
			store.Empty(db)
		case "dbsize":
			reply = command.Reply{Kind: command.Int, N: store.Count(db)}
		case "keys":
			reply = command.Reply{Kind: command.Bulk, Bytes: s.listKeys(store, db, operand)}
		default:
			reply = runScriptCommand(store, db, strings.ReplaceAll(line, "$", fmt.Sprint(last.N)))
		}
		last = reply
		all.Add(command.List, &reply)
	}
	return result(), ""
}

func runScriptCommand(store command.Store, db kv.DB, line string) command.Reply {
	argv := bytes.Fields([]byte(line))
	reply, _ := store.Do(findCommand(argv), argv, db)
	return reply
}

// listKeys returns the sorted names of a database's keys that match a pattern, unless that is empty.
func (s *serialScript) listKeys(store command.Store, db kv.DB, pattern string) []byte {
	keys := command.KeyRange{Width: kv.Partitions, Keys: s.world.pageKeys, Pattern: []byte(pattern)}
	var names []string
	for more := true; more; more = keys.From != 0 {
		var page []byte
		page, keys.From, _ = store.List(db, keys)
		names = append(names, listedNames(page)...)
	}
	return []byte(joinMatching(names, pattern))
}

func joinMatching(names []string, pattern string) string {
	names = slices.DeleteFunc(names, func(name string) bool {
		matches, _ := spec.Match([]byte(pattern), []byte(name))
		return pattern != "" && !matches
	})
	slices.Sort(names)
	return strings.Join(names, "+")
}

func listedNames(page []byte) (names []string) {
	var e wire.Entry
	for rest, ok := wire.NextEntry(page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
		names = append(names, string(e.Key))
	}
	return names
}

// formatAnswer formats a reply. A checksum stands for the large values, which FormatReply abbreviates.
func formatAnswer(r *step.Reply, body []byte) string {
	text := resptest.FormatReply(r, body)
	if len(body) > wire.LargeValue {
		text += fmt.Sprintf(" #%x", crc32.ChecksumIEEE(body))
	}
	return text
}
