package lua

import "strings"

// KeyPositions tells which arguments of a Redis command are keys: first, first+step, and so on up to last.
// The command's name is argument 0. first is 0 if there are no keys, and last is negative if they may
// continue to the end. ok is false if the command may affect anything else.
type KeyPositions func(name string) (first, last, step int, ok bool)

// usesOnlyKeys reports whether a program is certain to access no keys other than those in KEYS. It examines
// only the source, and returns false whenever that is no proof: redis.call must be called directly, with a
// literal command name, and each key must be KEYS[…] or a variable that is never bound to anything else. KEYS
// must not be modified or passed on. The proof relies on the globals being read-only.
func usesOnlyKeys(tree *node, positions KeyPositions) bool {
	a := keyAnalysis{positions: positions, holdsKey: map[*variable]bool{}, allowed: map[*node]bool{}}
	tree.walk(a.recordBindings)
	tree.walk(a.checkUses)
	return !a.failed
}

// keyAnalysis is the state of usesOnlyKeys.
type keyAnalysis struct {
	positions KeyPositions
	holdsKey  map[*variable]bool // the variables whose values are all elements of KEYS
	allowed   map[*node]bool     // the places where KEYS, redis and redis.call may appear
	failed    bool
}

func isElementOf(n *node, global string) bool {
	n = n.withoutParens()
	return n.kind == indexExpr && n.children[0].is(globalExpr, global)
}

// isCallOnKeys reports whether n is function(KEYS).
func isCallOnKeys(n *node, function string) bool {
	return n.kind == callExpr && len(n.children) == 2 &&
		n.children[0].is(globalExpr, function) && n.children[1].is(globalExpr, "KEYS")
}

// recordBindings relies on the walk to visit a declaration before all assignments to its variables.
func (a *keyAnalysis) recordBindings(n *node) {
	if n.kind != localStmt && n.kind != assignStmt && n.kind != genericForStmt {
		return
	}
	targets, values := n.children[0].children, n.children[1].children
	if n.kind == genericForStmt {
		if len(values) == 1 && (isCallOnKeys(values[0], "ipairs") || isCallOnKeys(values[0], "pairs")) {
			if a.allowed[values[0].children[1]] = true; len(targets) > 1 {
				a.holdsKey[targets[1].variable] = true
			}
		}
		return
	}
	for i, to := range targets {
		if i >= len(values) || !isElementOf(values[i], "KEYS") {
			delete(a.holdsKey, to.variable)
		} else if n.kind == localStmt {
			a.holdsKey[to.variable] = true
		}
		a.failed = a.failed || isElementOf(to, "KEYS")
	}
}

func (a *keyAnalysis) checkUses(n *node) {
	switch {
	case n.is(globalExpr, "KEYS"), n.is(globalExpr, "redis"), n.is(globalExpr, "server"):
		a.failed = a.failed || !a.allowed[n]
	case n.is(globalExpr, "_G"), n.is(globalExpr, "load"), n.is(globalExpr, "loadstring"):
		a.failed = true
	case n.kind == parenExpr:
	case isElementOf(n, "KEYS"), n.is(unaryExpr, "#") && n.children[0].is(globalExpr, "KEYS"):
		a.allowed[n.children[0]] = true
	case isElementOfAPI(n):
		field := n.children[1]
		a.allowed[n.children[0]] = field.kind == stringExpr && (a.allowed[n] || field.text != "call" && field.text != "pcall")
	case isCallOnKeys(n, "unpack"):
		a.allowed[n.children[1]] = true
	case n.kind == callExpr && isElementOfAPI(n.children[0]):
		a.allowed[n.children[0]] = a.namesOnlyKeys(n.children[1:])
	}
}

// isElementOfAPI reports whether n is a field of the table "redis", under either of its names.
func isElementOfAPI(n *node) bool { return isElementOf(n, "redis") || isElementOf(n, "server") }

// namesOnlyKeys reports whether all keys among the arguments of redis.call are elements of KEYS.
func (a *keyAnalysis) namesOnlyKeys(args []*node) bool {
	if len(args) == 0 || args[0].kind != stringExpr {
		return false
	}
	first, last, step, ok := a.positions(strings.ToLower(args[0].text))
	for i := 1; ok && first > 0 && i < len(args) && (last < 0 || i <= last); i++ {
		noKey := i < first || (i-first)%step != 0
		if n := args[i]; n.yieldsMany() { // the last argument may be any number of values
			ok = isCallOnKeys(n, "unpack") || noKey && i < len(args)-1
		} else {
			ok = noKey || a.holdsKey[n.withoutParens().variable] || isElementOf(n, "KEYS")
		}
	}
	return ok
}
