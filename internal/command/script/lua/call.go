package lua

// The limits on recursion are those of Redis.
const (
	maxFrames  = 16_383
	maxNesting = 200
)

// many stands for a number of values that is known only at run time. They end at thread.top.
const many = -1

// call calls a value from Go, and returns its first result. args must not be a part of the stack.
func (vm *VM) call(fn Value, args ...Value) Value {
	if f := vm.frame; f.fn != nil {
		vm.top = f.base + f.fn.code.registers
	}
	slot := vm.top
	vm.Push(fn)
	vm.Return(args...)
	vm.callSlot(slot, 1)
	vm.top = slot
	return vm.stack[slot]
}

// callSlot calls the value in a slot of the stack with the values above it, and waits for the results.
func (vm *VM) callSlot(slot int, wanted int32) {
	vm.nest()
	depth := len(vm.frames)
	vm.startCall(slot, wanted)
	vm.execute(depth)
	vm.nesting--
}

func (vm *VM) nest() {
	if vm.nesting++; vm.nesting >= maxNesting {
		vm.fail("C stack overflow")
	}
	vm.ChargeSteps(1)
	vm.ChargeRecursion(0)
}

// startCall runs a builtin, or pushes the frame of a Lua function.
func (vm *VM) startCall(slot int, wanted int32) {
	switch fn := vm.stack[slot].o.(type) {
	case *function:
		vm.enter(fn, slot, wanted)
	case *builtin:
		vm.pushFrame(nil, slot, slot+1, wanted)
		if n := fn.run(Call{vm, slot + 1, vm.top - slot - 1}); vm.status == running {
			vm.finishCall(vm.top-n, n)
		}
	default:
		vm.insertCallHandler(slot)
		vm.startCall(slot, wanted)
	}
}

// insertCallHandler makes a called value the first argument of its __call metamethod.
func (vm *VM) insertCallHandler(slot int) {
	handler := metamethod(vm.stack[slot], "__call")
	if handler.Type() != TypeFunction {
		operand := unnamed
		if f := vm.frame; f.fn != nil && f.fn.code.instructions[f.pc-1].op.isCall() {
			operand = 0
		}
		vm.failOnType("call", vm.stack[slot], operand)
	}
	vm.Push(Nil)
	copy(vm.stack[slot+1:vm.top], vm.stack[slot:])
	vm.stack[slot] = handler
}

func (vm *VM) pushFrame(fn *function, slot, base int, wanted int32) {
	t := vm.thread
	n := len(t.frames)
	if n >= maxFrames {
		vm.fail("stack overflow")
	}
	if old := t.frames; n == cap(old) {
		t.frames = reallocate(vm, old, 1)
		clear(old)
	}
	t.frames = t.frames[:n+1]
	f := &t.frames[n]
	f.fn, f.slot, f.base, f.scratch, f.tails, f.pc, f.wanted = fn, slot, base, 0, 0, 0, wanted
	vm.frame = f
}

func (vm *VM) truncateFrames(n int) {
	t := vm.thread
	t.frames = t.frames[:n]
	vm.frame = &t.frames[n-1]
}

func (vm *VM) enter(fn *function, slot int, wanted int32) {
	code, base := fn.code, slot+1
	for vm.top < base+code.parameters {
		vm.Push(Nil)
	}
	if code.variadic {
		base = vm.top
		for i := range code.parameters {
			vm.Push(vm.stack[slot+1+i])
		}
	}
	vm.reserve(base + code.registers)
	vm.pushFrame(fn, slot, base, wanted)
}

// varargs returns the variable arguments of the running Lua function.
func (vm *VM) varargs() []Value {
	f := vm.frame
	return vm.stack[f.slot+1+f.fn.code.parameters : f.base]
}

// finishCall pops a frame, whose n results start at an index of the stack.
func (vm *VM) finishCall(from, n int) {
	if t, f := vm.thread, vm.frame; f.wanted == 1 && n > 0 {
		t.stack[f.slot], t.top = t.stack[from], f.slot+1
	} else {
		vm.placeValues(f.slot, t.stack[from:from+n], int(f.wanted))
	}
	vm.truncateFrames(len(vm.frames) - 1)
}

// placeValues copies values to the stack, and truncates or pads them to the wanted number.
func (vm *VM) placeValues(at int, values []Value, wanted int) {
	if wanted != many && wanted < len(values) {
		values = values[:wanted]
	}
	vm.moveValues(vm.stack[at:], values)
	for vm.top = at + len(values); vm.top < at+wanted; {
		vm.Push(Nil)
	}
}

// startTailCall replaces the running function by the one in a slot. A builtin is called as usual, so that its
// errors have a position; the next instruction returns its results.
func (vm *VM) startTailCall(slot int) {
	if vm.stack[slot].Type() != TypeFunction {
		vm.insertCallHandler(slot)
	}
	fn, ok := vm.stack[slot].o.(*function)
	if !ok {
		vm.startCall(slot, many)
		return
	}
	old := *vm.frame
	vm.placeValues(old.slot, vm.stack[slot:vm.top], many)
	vm.truncateFrames(len(vm.frames) - 1)
	vm.enter(fn, old.slot, old.wanted)
	vm.frame.tails = old.tails + 1
}
