package lua

import (
	"github.com/yuin/gopher-lua/ast"
)

// signal is the control flow outcome of a statement.
type signal uint8

const (
	flowNext   signal = iota
	flowBreak         // leave the loop
	flowReturn        // leave the function; the results are in frame.result
)

// statement is a compiled statement. Its cost is its own number of operations, excluding nested statements.
type statement struct {
	cost int
	run  func(f *frame) signal
}

// block compiles statements that have a scope of their own.
func (c *compiler) block(list []ast.Stmt) func(f *frame) signal {
	scopeLen := len(c.scope)
	run := c.statements(list)
	c.scope = c.scope[:scopeLen]
	return run
}

func (c *compiler) statements(list []ast.Stmt) func(f *frame) signal {
	all := make([]statement, len(list))
	for i, n := range list {
		c.enter(n)
		s := &all[i]
		s.cost = 1 + c.measureCost(func() { s.run = c.statement(n) })
		c.leave()
	}
	if len(all) == 1 {
		only := all[0]
		return func(f *frame) signal {
			f.vm.ChargeSteps(only.cost)
			return only.run(f)
		}
	}
	return func(f *frame) signal {
		for i := range all {
			f.vm.ChargeSteps(all[i].cost)
			if s := all[i].run(f); s != flowNext {
				return s
			}
		}
		return flowNext
	}
}

func (c *compiler) statement(n ast.Stmt) func(f *frame) signal {
	switch n := n.(type) {
	case *ast.FuncCallStmt:
		call := c.call(n.Expr.(*ast.FuncCallExpr))
		return func(f *frame) signal {
			call(f)
			return flowNext
		}
	case *ast.LocalAssignStmt:
		return c.localAssign(n)
	case *ast.AssignStmt:
		return c.assign(n)
	case *ast.IfStmt:
		return c.ifStatement(n)
	case *ast.ReturnStmt:
		return c.returnStatement(n)
	case *ast.DoBlockStmt:
		return c.block(n.Stmts)
	case *ast.WhileStmt:
		return c.whileLoop(n)
	case *ast.RepeatStmt:
		return c.repeatLoop(n)
	case *ast.NumberForStmt:
		return c.numericFor(n)
	case *ast.GenericForStmt:
		return c.genericFor(n)
	case *ast.FuncDefStmt:
		return c.functionDef(n)
	case *ast.BreakStmt:
		if c.loops == 0 {
			c.fail(n, "no loop to break")
		}
		return func(*frame) signal { return flowBreak }
	}
	c.fail(n, "goto is not part of Lua 5.1")
	return nil
}

func (c *compiler) localAssign(n *ast.LocalAssignStmt) func(f *frame) signal {
	if fn, ok := single(n.Exprs).(*ast.FunctionExpr); ok && isLocalFunction(n) {
		v := c.declare(n.Names[0]) // in scope inside the function
		value := c.functionExpr(fn, false)
		return func(f *frame) signal {
			v.initialize(f, operand{})
			v.write(f, operand{v: value(f)})
			return flowNext
		}
	}
	if len(n.Names) == 1 && len(n.Exprs) == 1 {
		value := c.stored(n.Exprs[0])
		v := c.declare(n.Names[0])
		return func(f *frame) signal {
			v.initialize(f, value(f))
			return flowNext
		}
	}
	values := c.exprList(n.Exprs)
	vars := make([]*variable, len(n.Names))
	for i, name := range n.Names {
		vars[i] = c.declare(name)
	}
	return func(f *frame) signal {
		list := values(f)
		for i, v := range vars {
			v.initialize(f, operand{v: at(list, i)})
		}
		return flowNext
	}
}

// isLocalFunction tells "local function f" from "local f = function". The parser builds the same tree for
// both, but records a last line only for the former.
func isLocalFunction(n *ast.LocalAssignStmt) bool { return n.LastLine() != 0 }

func single(list []ast.Expr) ast.Expr {
	if len(list) == 1 {
		return list[0]
	}
	return nil
}

func at(list []Value, i int) Value {
	if i < len(list) {
		return list[i]
	}
	return nil
}

func (c *compiler) assign(n *ast.AssignStmt) func(f *frame) signal {
	if len(n.Lhs) == 1 && len(n.Rhs) == 1 {
		return c.assignOne(n.Lhs[0], n.Rhs[0])
	}
	targets := make([]func(f *frame) func(Value), len(n.Lhs))
	for i, l := range n.Lhs {
		targets[i] = c.assignTarget(l)
	}
	values := c.exprList(n.Rhs)
	return func(f *frame) signal {
		to := make([]func(Value), len(targets))
		for i, t := range targets {
			to[i] = t(f)
		}
		list := values(f)
		for i := len(to) - 1; i >= 0; i-- {
			to[i](at(list, i))
		}
		return flowNext
	}
}

// assignOne compiles the assignment of one value. It allocates nothing for a local variable or a field.
func (c *compiler) assignOne(target, source ast.Expr) func(f *frame) signal {
	if v := c.localOf(target); v != nil {
		c.enter(target)
		c.leave()
		value := c.stored(source)
		return func(f *frame) signal {
			v.write(f, value(f))
			return flowNext
		}
	}
	if field, ok := target.(*ast.AttrGetExpr); ok {
		c.enter(target)
		object, key, name := c.expr(field.Object), c.operand(field.Key), c.describe(field.Object)
		c.leave()
		value, line := c.expr(source), target.Line()
		return func(f *frame) signal {
			o, k, x := object(f), key(f), value(f)
			if t, ok := o.(*Table); ok && x != nil && !t.ReadOnly && t.element(k) != nil {
				*t.element(k) = x
				return flowNext
			}
			f.line = line
			f.vm.setIndex(o, k.value(), x, name)
			return flowNext
		}
	}
	to, value := c.assignTarget(target), c.expr(source)
	return func(f *frame) signal {
		to(f)(value(f))
		return flowNext
	}
}

// assignTarget compiles the left-hand side of an assignment, which is evaluated before the value.
func (c *compiler) assignTarget(n ast.Expr) func(f *frame) func(Value) {
	c.enter(n)
	defer c.leave()
	line := n.Line()
	switch n := n.(type) {
	case *ast.IdentExpr:
		if v := c.local(n.Value); v != nil {
			return func(f *frame) func(Value) { return func(x Value) { v.write(f, operand{v: x}) } }
		}
		if i := c.resolveUpvalue(n.Value); i >= 0 {
			return func(f *frame) func(Value) { return func(x Value) { f.upvalues[i].v = x } }
		}
		return func(f *frame) func(Value) {
			return func(Value) {
				f.line = line
				f.vm.Fail(errReadOnly)
			}
		}
	case *ast.AttrGetExpr:
		object, key, name := c.expr(n.Object), c.expr(n.Key), c.describe(n.Object)
		return func(f *frame) func(Value) {
			o, k := object(f), key(f)
			return func(x Value) {
				f.line = line
				f.vm.setIndex(o, k, x, name)
			}
		}
	}
	c.fail(n, "syntax error")
	return nil
}

func (c *compiler) ifStatement(n *ast.IfStmt) func(f *frame) signal {
	if n.Condition == nil {
		return c.block(n.Then)
	}
	condition := c.expr(n.Condition)
	before := c.nodes
	then, or := c.block(n.Then), c.block(n.Else)
	c.nodes = before
	return func(f *frame) signal {
		if isTruthy(condition(f)) {
			return then(f)
		}
		return or(f)
	}
}

func (c *compiler) returnStatement(n *ast.ReturnStmt) func(f *frame) signal {
	switch last := single(n.Exprs).(type) {
	case nil:
	case *ast.FuncCallExpr:
		if !last.AdjustRet {
			call := c.call(last)
			return func(f *frame) signal {
				f.result = call(f)
				return flowReturn
			}
		}
	case *ast.Comma3Expr:
	default:
		value := c.expr(last)
		return func(f *frame) signal {
			f.result = f.vm.One(value(f))
			return flowReturn
		}
	}
	values := c.exprList(n.Exprs)
	return func(f *frame) signal {
		f.result = values(f)
		return flowReturn
	}
}

// functionDef compiles "function a.b.c()" and "function a:b()".
func (c *compiler) functionDef(n *ast.FuncDefStmt) func(f *frame) signal {
	var name ast.Expr
	if name = n.Name.Func; name == nil {
		key := &ast.StringExpr{Value: n.Name.Method}
		attr := &ast.AttrGetExpr{Object: n.Name.Receiver, Key: key}
		attr.SetLine(n.Line())
		name = attr
	}
	to, value := c.assignTarget(name), c.functionExpr(n.Func, n.Name.Func == nil)
	return func(f *frame) signal {
		to(f)(value(f))
		return flowNext
	}
}
