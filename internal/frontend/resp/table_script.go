package resp

// scriptCommands returns the table rows of the commands that run and cache scripts.
func scriptCommands() []commandSpec {
	eval, renderEval := scriptFamily.run((*scriptHandler).eval), scriptFamily.render((*scriptHandler).renderEval)
	return []commandSpec{
		{name: "eval", differs: scriptsDiffer, script: true, exclusive: true, run: eval, render: renderEval},
		{name: "evalsha", differs: scriptsDiffer, script: true, exclusive: true, run: eval, render: renderEval},
		{name: "eval_ro", differs: scriptsDiffer, script: true, exclusive: true, run: eval, render: renderEval},
		{name: "evalsha_ro", differs: scriptsDiffer, script: true, exclusive: true, run: eval, render: renderEval},
		{name: "script"},
		{name: "script|exists", run: scriptFamily.run((*scriptHandler).exists)},
		{name: "script|flush", run: scriptFamily.run((*scriptHandler).flush)},
		{name: "script|help", run: stateless(subcommandHelp)},
		{name: "script|kill", differs: "never finds a script to kill, because no other command runs while a script does.", run: scriptFamily.run((*scriptHandler).kill)},
		{name: "script|load", run: scriptFamily.run((*scriptHandler).load)},
		{name: "function"},
		{name: "function|flush", differs: "does nothing, because functions are not supported.", run: scriptFamily.run((*scriptHandler).functionFlush)},
		{name: "function|help", run: stateless(subcommandHelp)},
	}
}

const scriptsDiffer = "see [Scripts](redis.md#scripts)."
