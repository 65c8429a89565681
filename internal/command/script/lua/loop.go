package lua

import "github.com/yuin/gopher-lua/ast"

// loopBody compiles the body of a loop. Its statements are charged on each iteration, so their cost is not
// added to the loop's. Their variables stay in scope.
func (c *compiler) loopBody(list []ast.Stmt) func(f *frame) signal {
	before := c.nodes
	c.loops++
	run := c.statements(list)
	c.loops--
	c.nodes = before
	return run
}

func (c *compiler) whileLoop(n *ast.WhileStmt) func(f *frame) signal {
	var condition func(f *frame) Value
	cost := 1 + c.measureCost(func() { condition = c.expr(n.Condition) })
	scopeLen := len(c.scope)
	body := c.loopBody(n.Stmts)
	c.scope = c.scope[:scopeLen]
	return func(f *frame) signal {
		for isTruthy(condition(f)) {
			f.vm.ChargeSteps(cost)
			if s := body(f); s == flowBreak {
				break
			} else if s == flowReturn {
				return s
			}
		}
		return flowNext
	}
}

// repeatLoop compiles repeat-until, whose condition can see the variables of the body.
func (c *compiler) repeatLoop(n *ast.RepeatStmt) func(f *frame) signal {
	scopeLen := len(c.scope)
	body := c.loopBody(n.Stmts)
	var condition func(f *frame) Value
	cost := 1 + c.measureCost(func() { condition = c.expr(n.Condition) })
	c.scope = c.scope[:scopeLen]
	return func(f *frame) signal {
		for {
			f.vm.ChargeSteps(cost)
			if s := body(f); s == flowBreak {
				return flowNext
			} else if s == flowReturn {
				return s
			}
			if isTruthy(condition(f)) {
				return flowNext
			}
		}
	}
}

// numericFor compiles "for i = from, to, step".
func (c *compiler) numericFor(n *ast.NumberForStmt) func(f *frame) signal {
	from, to, step := c.expr(n.Init), c.expr(n.Limit), func(*frame) Value { return 1.0 }
	if n.Step != nil {
		step = c.expr(n.Step)
	}
	scopeLen := len(c.scope)
	v := c.declare(n.Name)
	body := c.loopBody(n.Stmts)
	c.scope = c.scope[:scopeLen]
	line := n.Line()
	return func(f *frame) signal {
		f.line = line
		i, last, by := f.forLoopNumber(from(f), "initial"), f.forLoopNumber(to(f), "limit"), f.forLoopNumber(step(f), "step")
		for ; by > 0 && i <= last || by <= 0 && i >= last; i += by {
			f.vm.ChargeSteps(1)
			v.initialize(f, number(i))
			if s := body(f); s == flowBreak {
				break
			} else if s == flowReturn {
				return s
			}
		}
		return flowNext
	}
}

func (f *frame) forLoopNumber(v Value, name string) float64 {
	n, ok := ToNumber(v)
	if !ok {
		if name != "limit" {
			name += " value"
		}
		f.vm.Fail("'for' %s must be a number", name)
	}
	return n
}

// genericFor compiles "for k, v in f, state, first".
func (c *compiler) genericFor(n *ast.GenericForStmt) func(f *frame) signal {
	values := c.exprList(n.Exprs)
	scopeLen := len(c.scope)
	vars := make([]*variable, len(n.Names))
	for i, name := range n.Names {
		vars[i] = c.declare(name)
	}
	body := c.loopBody(n.Stmts)
	c.scope = c.scope[:scopeLen]
	line := n.Line()
	return func(f *frame) signal {
		list := values(f)
		next, state, key := at(list, 0), at(list, 1), at(list, 2)
		for {
			f.line = line
			got := f.vm.call(next, []Value{state, key})
			if key = at(got, 0); key == nil {
				return flowNext
			}
			for i, v := range vars {
				v.initialize(f, operand{v: at(got, i)})
			}
			if s := body(f); s == flowBreak {
				return flowNext
			} else if s == flowReturn {
				return s
			}
		}
	}
}
