package lua

import (
	"reflect"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// KeyPositions tells which arguments of a Redis command are keys: first, first+step, and so on up to last.
// The command's name is argument 0. first is 0 if there are no keys, and last is negative if they may
// continue to the end. ok is false if the command may affect anything else.
type KeyPositions func(name string) (first, last, step int, ok bool)

// UsesOnlyKeys reports whether a program that compiles is certain to access no keys other than those in KEYS.
// It examines only the source, and returns false whenever that is no proof: redis.call must be called
// directly, with a literal command name, and each key must be KEYS[…] or a variable whose name is never
// bound to anything else. KEYS must not be modified or passed on.
func UsesOnlyKeys(source string, globals map[string]Value, positions KeyPositions) bool {
	tree, err := parse.Parse(strings.NewReader(source), "")
	if err != nil {
		return false
	}
	a := keyAnalysis{positions: positions, globals: globals, holdsKey: map[string]bool{}, allowed: map[ast.Expr]bool{}}
	walk(reflect.ValueOf(tree), a.recordBindings)
	walk(reflect.ValueOf(tree), a.checkUses)
	return !a.failed
}

// trustedNames are the globals on whose meaning the analysis relies.
var trustedNames = []string{"KEYS", "redis", "ipairs", "pairs", "unpack"}

// keyAnalysis is the state of UsesOnlyKeys. It ignores scopes: all variables of one name count as one.
type keyAnalysis struct {
	positions KeyPositions
	globals   map[string]Value
	holdsKey  map[string]bool   // for each bound name: whether all its values are elements of KEYS
	allowed   map[ast.Expr]bool // the places where KEYS, redis and redis.call may appear
	failed    bool
}

// walk visits all nodes of a syntax tree, parents first. Reflection cannot overlook a kind of node.
func walk(v reflect.Value, visit func(node any)) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			visit(v.Interface())
		}
		walk(v.Elem(), visit)
	case reflect.Interface:
		walk(v.Elem(), visit)
	case reflect.Slice:
		for i := range v.Len() {
			walk(v.Index(i), visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanInterface() {
				walk(v.Field(i), visit)
			}
		}
	}
}

func isName(n ast.Expr, name string) bool {
	id, ok := n.(*ast.IdentExpr)
	return ok && id.Value == name
}

func isKeysElement(n ast.Expr) bool {
	get, ok := n.(*ast.AttrGetExpr)
	return ok && isName(get.Object, "KEYS")
}

// isCallOnKeys reports whether n is function(KEYS).
func isCallOnKeys(n ast.Expr, function string) bool {
	call, ok := n.(*ast.FuncCallExpr)
	return ok && isName(call.Func, function) && len(call.Args) == 1 && isName(call.Args[0], "KEYS")
}

func iteratesOverKeys(n *ast.GenericForStmt) bool {
	return len(n.Exprs) == 1 && (isCallOnKeys(n.Exprs[0], "ipairs") || isCallOnKeys(n.Exprs[0], "pairs"))
}

// bind records that a variable gets a value.
func (a *keyAnalysis) bind(name string, isKey bool) {
	held, bound := a.holdsKey[name]
	a.holdsKey[name] = isKey && (held || !bound)
	a.failed = a.failed || slices.Contains(trustedNames, name)
}

// assign records an assignment to a variable or a table element.
func (a *keyAnalysis) assign(to ast.Expr, isKey bool) {
	if id, ok := to.(*ast.IdentExpr); ok {
		a.bind(id.Value, isKey)
	}
	a.failed = a.failed || isKeysElement(to)
}

func (a *keyAnalysis) recordBindings(node any) {
	switch n := node.(type) {
	case *ast.LocalAssignStmt:
		for i, name := range n.Names {
			a.bind(name, i < len(n.Exprs) && isKeysElement(n.Exprs[i]))
		}
	case *ast.AssignStmt:
		for i, to := range n.Lhs {
			a.assign(to, i < len(n.Rhs) && isKeysElement(n.Rhs[i]))
		}
	case *ast.FuncName:
		a.assign(n.Func, false)
		a.bind("self", false)
	case *ast.NumberForStmt:
		a.bind(n.Name, false)
	case *ast.GenericForStmt:
		for i, name := range n.Names {
			a.bind(name, i == 1 && iteratesOverKeys(n))
		}
	case *ast.ParList:
		for _, name := range n.Names {
			a.bind(name, false)
		}
	}
}

func (a *keyAnalysis) checkUses(node any) {
	switch n := node.(type) {
	case *ast.IdentExpr:
		switch n.Value {
		case "KEYS", "redis":
			a.failed = a.failed || !a.allowed[n]
		case "_G", "load", "loadstring", "getfenv", "setfenv":
			a.failed = true
		}
	case *ast.UnaryLenOpExpr:
		a.allowed[n.Expr] = isName(n.Expr, "KEYS")
	case *ast.GenericForStmt:
		if iteratesOverKeys(n) {
			a.allowed[n.Exprs[0].(*ast.FuncCallExpr).Args[0]] = true
		}
	case *ast.AttrGetExpr:
		field, literal := n.Key.(*ast.StringExpr)
		harmless := literal && (a.allowed[n] || field.Value != "call" && field.Value != "pcall")
		a.allowed[n.Object] = isName(n.Object, "KEYS") || isName(n.Object, "redis") && harmless
	case *ast.FuncCallExpr:
		if isCallOnKeys(n, "unpack") {
			a.allowed[n.Args[0]] = true
		}
		if get, ok := n.Func.(*ast.AttrGetExpr); ok && isName(get.Object, "redis") {
			a.allowed[get] = a.namesOnlyKeys(n.Args)
		}
	}
}

// namesOnlyKeys reports whether all keys among the arguments of redis.call are elements of KEYS.
func (a *keyAnalysis) namesOnlyKeys(args []ast.Expr) bool {
	if len(args) == 0 {
		return false
	}
	name, ok := args[0].(*ast.StringExpr)
	if !ok {
		return false
	}
	first, last, step, ok := a.positions(strings.ToLower(name.Value))
	for i := 1; ok && first > 0 && i < len(args) && (last < 0 || i <= last); i++ {
		noKey := i < first || (i-first)%step != 0
		switch n := args[i].(type) {
		case *ast.FuncCallExpr, *ast.Comma3Expr: // the last argument may be any number of values
			ok = isCallOnKeys(n, "unpack") || noKey && i < len(args)-1
		case *ast.IdentExpr: // outside the variable's scope, the name may be that of a global
			_, global := a.globals[n.Value]
			ok = noKey || a.holdsKey[n.Value] && !global
		default:
			ok = noKey || isKeysElement(n)
		}
	}
	return ok
}
