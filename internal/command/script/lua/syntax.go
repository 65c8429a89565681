package lua

// node is a node of the syntax tree. All kinds share one type, so a walk cannot overlook any.
type node struct {
	kind     nodeKind
	line     int32 // that its errors name
	text     string
	children []*node
	variable *variable
	function *functionScope
}

type nodeKind uint8

// The comments list the children, and the other fields that are set.
const (
	literalExpr  nodeKind = iota // text: nil, true, false or a number
	stringExpr                   // text
	varargExpr                   //
	localExpr                    // variable
	upvalueExpr                  // variable
	globalExpr                   // text
	indexExpr                    // object, key
	methodExpr                   // object; text. It is only ever the function of a callExpr.
	callExpr                     // function, arguments…
	parenExpr                    // expression
	unaryExpr                    // operand; text
	binaryExpr                   // left, right; text
	functionExpr                 // list of parameters, block; function
	tableExpr                    // expressions and pairs…
	pairNode                     // key, value
	listNode                     // expressions…

	blockStmt         // statements and calls…
	localStmt         // list of variables, list of values
	localFunctionStmt // list of one variable, function
	assignStmt        // list of targets, list of values
	ifStmt            // condition, block, condition, block…, and perhaps a last block
	whileStmt         // condition, block
	repeatStmt        // block, condition
	numericForStmt    // list of one variable, list of three values, block
	genericForStmt    // list of variables, list of values, block
	returnStmt        // values…
	breakStmt         //
)

// variable is a local variable.
type variable struct {
	name     string
	owner    *functionScope
	shadowed *variable // the one of the same name that it hides
	register int32
	used     bool
	captured bool // by an inner function, so its register holds a *cell
}

// functionScope is what the parser knows about a function.
type functionScope struct {
	variadic    bool
	usesVarargs bool
	arg         *variable // the table of the variable arguments, if the function does not use "..."
	loops       int       // around the current statement
}

// yieldsMany reports whether the expression may have any number of values.
func (n *node) yieldsMany() bool { return n.kind == callExpr || n.kind == varargExpr }

func (n *node) is(kind nodeKind, text string) bool { return n.kind == kind && n.text == text }

func (n *node) withoutParens() *node {
	for n.kind == parenExpr {
		n = n.children[0]
	}
	return n
}

// size returns the bytes of a node, without those of its children.
func (n *node) size() int { return sizeOf[node]() + sliceSize(n.children) }

// maxWalkDepth exceeds the depth of any tree that compiles. The parser does not limit a chain such as a + b + c.
const maxWalkDepth = 3 * maxTreeDepth

// walk visits a tree down to maxWalkDepth, parents first.
func (n *node) walk(visit func(*node)) { n.walkLevels(visit, maxWalkDepth) }

func (n *node) walkLevels(visit func(*node), levels int) {
	if levels == 0 {
		return
	}
	visit(n)
	for _, child := range n.children {
		child.walkLevels(visit, levels-1)
	}
}
