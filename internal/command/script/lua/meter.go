package lua

// Meter accounts for what a run uses. Its methods may panic to end the run.
type Meter interface {
	// Work counts operations, each of which takes at most about 100 ns.
	Work(operations int)
	// Hold sets the bytes that the run may use, and reports whether they were granted.
	Hold(bytes int64) bool
}

// Limits bounds the resources of one run. Zero means no limit.
//
// Operators choose limits to fit their scripts, so a script's cost must not rise with the bookkeeping of the
// interpreter. The Meter gets the full cost, but Steps omits VM.Work, and Bytes applies only once the
// discounted total of all allocations has passed it too.
type Limits struct {
	Steps int64 // operations
	Bytes int64 // memory in use
}

// Limit names what has stopped a run.
type Limit string

// The limits.
const (
	StepLimit  Limit = "operations"
	ByteLimit  Limit = "bytes"
	MeterLimit Limit = "memory" // Meter.Hold has refused
)

const (
	workInterval = 1000 // operations between calls of Meter.Work
	bytesPerStep = 128  // bytes that one operation allocates or copies

	// discount divides allocations other than the text of strings, for Limits.Bytes. A growing array briefly
	// takes three times the size of its contents.
	discount = 3

	minHold       = 8 << 10
	minCensus     = 128 << 10 // below this, holding memory is cheaper than measuring it
	maxAllocation = 1 << 40
)

// usage is the account of a run.
type usage struct {
	fuel     int // operations until the next call of refuel
	steps    int // operations before the last one
	overhead int // operations that Limits.Steps omits

	estimate   int // bytes in use at the last census, plus all that were allocated since
	held       int // bytes that the meter has granted
	retained   int // bytes in use outside of Lua values, until the run ends
	discounted int // see Limits
	stackLevel int // deepest recursion in Go that is charged for
	lastMark   mark

	meter    Meter
	limits   Limits
	exceeded Limit
}

// fixedMeter bounds a VM that nothing can suspend or kill.
type fixedMeter struct {
	vm       *VM
	maxBytes int
}

const fixedSteps = 10_000_000

// MaxFixedBytes is the memory of a VM without a meter.
const MaxFixedBytes = 64 << 20

func (m *fixedMeter) Work(int) {
	if m.vm.Steps() > fixedSteps {
		m.vm.stop(StepLimit)
	}
}

func (m *fixedMeter) Hold(bytes int64) bool { return bytes <= int64(m.maxBytes) }

// raiseLimit allows for freed memory that stays charged. MaxFixedBytes still applies to the whole charge, so that
// every router can load a stored library.
func (m *fixedMeter) raiseLimit(bytes int) { m.maxBytes = min(m.maxBytes+bytes, MaxFixedBytes) }

// SetLimits limits what the run uses from now on.
func (vm *VM) SetLimits(l Limits) {
	vm.limits, vm.overhead, vm.discounted = l, int(vm.Steps()), 0
}

// Steps returns the number of operations so far.
func (vm *VM) Steps() int64 { return int64(vm.steps + workInterval - vm.fuel) }

// LimitedSteps returns the number of operations that count against Limits.Steps.
func (vm *VM) LimitedSteps() int64 { return vm.Steps() - int64(vm.overhead) }

// ChargeSteps counts operations.
func (vm *VM) ChargeSteps(n int) {
	if vm.fuel -= n; vm.fuel <= 0 {
		vm.refuel()
	}
}

// Work counts operations that Limits.Steps omits.
func (vm *VM) Work(n int) {
	vm.overhead += n
	vm.ChargeSteps(n)
}

// workEvery counts iteration i of a loop whose iterations take a few nanoseconds.
func (vm *VM) workEvery(i int) {
	if i&15 == 0 {
		vm.Work(2)
	}
}

// chargeComparison counts the time to compare a value with another.
func (vm *VM) chargeComparison(v Value) {
	if s, ok := v.o.(*str); ok && len(s.s) >= 512 {
		vm.Work(len(s.s) / 512)
	}
}

func (vm *VM) refuel() {
	n := workInterval - vm.fuel
	vm.steps, vm.fuel = vm.steps+n, workInterval
	if vm.limits.Steps > 0 && vm.LimitedSteps() > vm.limits.Steps {
		vm.stop(StepLimit)
	}
	vm.meter.Work(n)
}

// ChargeBytes counts memory that is about to be allocated. In a builtin, it counts as in use until the
// builtin returns, because a census cannot see the variables of Go.
func (vm *VM) ChargeBytes(n int) { vm.allocate(n, n/discount) }

func (vm *VM) allocate(n, discounted int) {
	vm.discounted += discounted
	if vm.estimate += n; vm.estimate > vm.held {
		vm.hold(n)
	}
	vm.frame.scratch += n
	vm.ChargeSteps(min(n/bytesPerStep, workInterval)) // the caller counts the work of filling a large block
}

// release takes back the charge for a block that another has replaced.
func (vm *VM) release(n int) {
	vm.frame.scratch, vm.discounted = max(0, vm.frame.scratch-n), vm.discounted-n/discount
}

// Retain counts memory outside of Lua values that stays in use until the run ends.
func (vm *VM) Retain(n int) {
	vm.allocate(n, 0)
	vm.frame.scratch -= n
	vm.retained += n
}

// ChargeRecursion counts the Go stack of a builtin whose recursion has reached this depth.
func (vm *VM) ChargeRecursion(depth int) {
	const levelBytes, levelsPerCall = 1 << 10, 4
	if level := depth + levelsPerCall*vm.nesting; level > vm.stackLevel {
		vm.Retain((level - vm.stackLevel) * levelBytes)
		vm.stackLevel = level
	}
}

// hold obtains memory for the estimate, which includes n bytes that are not allocated yet. It asks for spare
// room in proportion to the cost of a census, so that all censuses take linear time in total.
func (vm *VM) hold(n int) {
	if vm.estimate < minCensus && vm.tryHold(max(minHold, 2*vm.estimate)) {
		return
	}
	live, values := vm.takeCensus()
	vm.estimate = live + n
	if l := vm.limits.Bytes; l > 0 && int64(min(vm.estimate, vm.discounted)) > l {
		vm.stop(ByteLimit)
	}
	least := vm.estimate / 16
	spare := max(least, min(values*valueBytes, vm.estimate/2), minCensus)
	if n >= maxAllocation || !vm.tryHold(vm.estimate+spare) && !vm.tryHold(vm.estimate+least) {
		vm.stop(MeterLimit)
	}
}

func (vm *VM) tryHold(n int) bool {
	ok := vm.meter.Hold(int64(n))
	if ok {
		vm.held = n
	}
	return ok
}

// stop ends the run. Scripts cannot catch its panic.
func (vm *VM) stop(l Limit) {
	vm.exceeded = l
	panic(l)
}

// CatchLimit calls do, which may run programs or process their values. If that exceeds a limit, CatchLimit
// aborts it and returns the limit. Other panics pass.
func (vm *VM) CatchLimit(do func()) (exceeded Limit) {
	defer func() {
		if exceeded = vm.exceeded; exceeded != "" {
			_ = recover()
		}
	}()
	do()
	vm.refuel()
	return ""
}
