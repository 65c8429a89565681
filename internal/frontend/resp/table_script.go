package resp

// scriptCommands run and keep scripts.
func scriptCommands() []commandSpec {
	return []commandSpec{
		{name: "eval", differs: scriptsDiffer, script: true, exclusive: true, run: (*Session).doEval},
		{name: "evalsha", differs: scriptsDiffer, script: true, exclusive: true, run: (*Session).doEval},
		{name: "eval_ro", differs: scriptsDiffer, script: true, exclusive: true, run: (*Session).doEval},
		{name: "evalsha_ro", differs: scriptsDiffer, script: true, exclusive: true, run: (*Session).doEval},
		{name: "script"},
		{name: "script|exists", run: (*Session).doScriptExists},
		{name: "script|flush", run: (*Session).doScriptFlush},
		{name: "script|help", run: (*Session).doHelp},
		{name: "script|kill", differs: "finds none, for while a script runs no other command does.", run: (*Session).doScriptKill},
		{name: "script|load", run: (*Session).doScriptLoad},
		{name: "function"},
		{name: "function|flush", differs: "does nothing, for there are no functions.", run: (*Session).doFunctionFlush},
		{name: "function|help", run: (*Session).doHelp},
	}
}

const scriptsDiffer = "see [Scripts](redis.md#scripts)."
