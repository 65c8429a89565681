package lua

import (
	"cmp"
	"slices"
)

// Program is a compiled program. Any number of VMs may run a result of Compile at once.
type Program struct {
	object
	chunk     string // see chunkID
	main      function
	constants []Value
	bytes     int // its size, without the strings among the constants
	onlyKeys  bool
}

// Size returns the bytes of memory that a result of Compile uses, including its source.
func (p *Program) Size() int { return p.bytes }

// UsesOnlyKeys reports whether the program is certain to access no keys other than those in KEYS.
func (p *Program) UsesOnlyKeys() bool { return p.onlyKeys }

// prototype is a compiled function, shared by all its closures.
type prototype struct {
	program      *Program
	instructions []instruction
	lines        []int32       // of each instruction
	names        []operandName // ordered by instruction and operand
	inner        []*prototype
	captures     []int32 // for each upvalue, a register of the enclosing function, or ^i for its upvalue i
	parameters   int
	registers    int
	variadic     bool
}

type instruction struct {
	op      opcode
	when    bool // the outcome on which a conditional instruction jumps
	a, b, c int32
}

type opcode uint8

// In these comments, A, B and C are the registers that a, b and c name. A negative operand ^i that is only
// read names constant i. The target of every jump is a.
const (
	opAdd       opcode = iota // A = B + C
	opSubtract                // A = B - C
	opMultiply                // A = B * C
	opDivide                  // A = B / C
	opModulo                  // A = B % C
	opEqual                   // jump on B == C
	opLess                    // jump on B < C
	opLessEqual               // jump on B <= C

	opMove       // A = B
	opJump       // jump
	opTest       // jump on B
	opForLoop    // advance B by B+2; unless it has passed B+1, copy it to B+3 and jump
	opGetCell    // A = the content of the cell B
	opGetUpvalue // A = upvalue b
	opGetField   // A = B[C], for a short constant string C

	opCall      // call A with the b values after it, for c results
	opTailCall  // the same, in place of the running function
	opReturn    // return the b values from A
	opGetGlobal // A = the global with the name B
	opGetIndex  // A = B[C]
	opSetIndex  // A[B] = C
	opSetGlobal // set the global with the name B to C
	opMethod    // A, A+1 = B[C], B
	opPower     // A = B ^ C
	opNegate    // A = -B
	opConcat    // A = the concatenation of the c values from B
	opIterate   // call B with B+1 and B+2, for c results from B+3; jump unless the first is nil
	opVarargs   // copy c variable arguments to the registers from A

	opNil         // clear the b registers from A
	opNot         // A = not B
	opLength      // A = #B
	opNewCell     // A = a cell that contains A
	opSetCell     // store B in the cell A
	opSetUpvalue  // store B in upvalue a
	opNewTable    // A = a table for b elements and c other pairs
	opSetElements // store the b values after A in that table, after its first c
	opArgTable    // A = a table of the variable arguments
	opClosure     // A = a closure of inner function b
	opForPrepare  // check the three numbers from B, take a step back, and jump
)

func (op opcode) isCall() bool { return op == opCall || op == opTailCall }

// operandName tells error messages where an operand of an instruction comes from.
type operandName struct {
	pc      int32
	operand int16
	origin  nodeKind
	name    string
}

var originNames = [...]string{
	localExpr: "local", upvalueExpr: "upvalue", globalExpr: "global", indexExpr: "field", methodExpr: "method",
}

// operandName returns the name of an operand of the running instruction, or nil. f may be nil.
func (f *frame) operandName(operand int) *operandName {
	if f == nil {
		return nil
	}
	names := f.fn.code.names
	i, ok := slices.BinarySearchFunc(names, f.pc-1, func(n operandName, pc int32) int {
		return cmp.Or(int(n.pc-pc), int(n.operand)-operand)
	})
	if !ok {
		return nil
	}
	return &names[i]
}
