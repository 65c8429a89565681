package lua

import "github.com/yuin/gopher-lua/ast"

// body compiles the statements of a loop, which count by themselves each time. Their variables stay
// in scope.
func (c *compiler) body(list []ast.Stmt) func(f *frame) signal {
	before := c.nodes
	c.loops++
	run := c.statements(list)
	c.loops--
	c.nodes = before
	return run
}

func (c *compiler) while(n *ast.WhileStmt) func(f *frame) signal {
	var condition func(f *frame) Value
	cost := 1 + c.cost(func() { condition = c.expr(n.Condition) })
	known := len(c.scope)
	body := c.body(n.Stmts)
	c.scope = c.scope[:known]
	return func(f *frame) signal {
		for truth(condition(f)) {
			f.vm.Spend(cost)
			if s := body(f); s == breaks {
				break
			} else if s == returns {
				return s
			}
		}
		return goOn
	}
}

// repeat compiles a loop whose condition sees the variables of its body.
func (c *compiler) repeat(n *ast.RepeatStmt) func(f *frame) signal {
	known := len(c.scope)
	body := c.body(n.Stmts)
	var condition func(f *frame) Value
	cost := 1 + c.cost(func() { condition = c.expr(n.Condition) })
	c.scope = c.scope[:known]
	return func(f *frame) signal {
		for {
			f.vm.Spend(cost)
			if s := body(f); s == breaks {
				return goOn
			} else if s == returns {
				return s
			}
			if truth(condition(f)) {
				return goOn
			}
		}
	}
}

// count compiles "for i = from, to, step".
func (c *compiler) count(n *ast.NumberForStmt) func(f *frame) signal {
	from, to, step := c.expr(n.Init), c.expr(n.Limit), func(*frame) Value { return 1.0 }
	if n.Step != nil {
		step = c.expr(n.Step)
	}
	known := len(c.scope)
	v := c.declare(n.Name)
	body := c.body(n.Stmts)
	c.scope = c.scope[:known]
	line := n.Line()
	return func(f *frame) signal {
		f.line = line
		i, last, by := f.bound(from(f), "initial"), f.bound(to(f), "limit"), f.bound(step(f), "step")
		for ; by > 0 && i <= last || by <= 0 && i >= last; i += by {
			f.vm.Spend(1)
			v.set(f, i)
			if s := body(f); s == breaks {
				break
			} else if s == returns {
				return s
			}
		}
		return goOn
	}
}

func (f *frame) bound(v Value, what string) float64 {
	n, ok := ToNumber(v)
	if !ok {
		if what != "limit" {
			what += " value"
		}
		f.vm.Fail("'for' %s must be a number", what)
	}
	return n
}

// each compiles "for k, v in f, state, first".
func (c *compiler) each(n *ast.GenericForStmt) func(f *frame) signal {
	values := c.list(n.Exprs)
	known := len(c.scope)
	vars := make([]*variable, len(n.Names))
	for i, name := range n.Names {
		vars[i] = c.declare(name)
	}
	body := c.body(n.Stmts)
	c.scope = c.scope[:known]
	line := n.Line()
	return func(f *frame) signal {
		list := values(f)
		next, state, key := at(list, 0), at(list, 1), at(list, 2)
		for {
			f.line = line
			got := f.vm.call(next, []Value{state, key})
			if key = at(got, 0); key == nil {
				return goOn
			}
			for i, v := range vars {
				v.set(f, at(got, i))
			}
			if s := body(f); s == breaks {
				return goOn
			} else if s == returns {
				return s
			}
		}
	}
}
