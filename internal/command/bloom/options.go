package bloom

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// filterRequest holds the arguments of a command that may create a Bloom filter.
type filterRequest struct {
	plan      bloom.Plan
	mustExist bool
	items     [][]byte
}

func defaultFilterPlan(e *command.Env) bloom.Plan { return cmp.Or(e.FilterPlan, bloom.DefaultPlan()) }

// parseReserve parses the arguments of BF.RESERVE after the key. Like Redis, it ignores unknown words.
func parseReserve(args [][]byte, plan bloom.Plan) (request filterRequest, problem string) {
	const maxArgs = 5
	if len(args) > maxArgs {
		return request, command.ArityError("bf.reserve")
	}
	options := args[2:]
	problem = parseFilterRate(args[0], &plan)
	if problem == "" {
		problem = parseFilterCapacity(args[1], &plan)
	}
	if problem != "" {
		return request, problem
	}
	isFixed := slices.ContainsFunc(options, func(word []byte) bool { return command.EqualFold(word, "nonscaling") })
	if at := slices.IndexFunc(options, func(word []byte) bool { return command.EqualFold(word, "expansion") }); at >= 0 {
		if at+1 == len(options) {
			return request, "ERR no expansion"
		}
		problem = parseFilterGrowth(options[at+1], &plan)
		if problem == "" && isFixed && plan.Growth > 0 {
			problem = "Nonscaling filters cannot expand"
		}
	}
	if isFixed {
		plan.Options = bloom.NonScaling
	}
	return filterRequest{plan: plan}, problem
}

// insertOptions are the options of BF.INSERT that have a value. Redis has one error for each.
var insertOptions = []struct {
	name, problem string
	parse         func([]byte, *bloom.Plan) string
}{
	{"error", "Bad error rate", parseFilterRate},
	{"capacity", "Bad capacity", parseFilterCapacity},
	{"expansion", "Bad expansion", parseFilterGrowth},
}

// parseInsert parses the arguments of BF.INSERT after the key.
func parseInsert(args [][]byte, defaults bloom.Plan) (request filterRequest, problem string) {
	request.plan = defaults
	for ; len(args) > 1 && problem == ""; args = args[1:] {
		switch {
		case command.EqualFold(args[0], "items"):
			request.items = args[1:]
			return request, ""
		case command.EqualFold(args[0], "nocreate"):
			request.mustExist = true
		case command.EqualFold(args[0], "nonscaling"):
			request.plan.Options = bloom.NonScaling
		default:
			problem = parseInsertOption(args[0], args[1], &request.plan)
			args = args[1:]
		}
	}
	if problem == "" {
		problem = command.ArityError("bf.insert")
	}
	return request, problem
}

func parseInsertOption(name, value []byte, plan *bloom.Plan) (problem string) {
	for _, option := range insertOptions {
		if !command.EqualFold(name, option.name) {
			continue
		}
		problem = option.parse(value, plan)
		if problem != "" {
			return option.problem
		}
		return ""
	}
	return "Unknown argument received"
}

func parseFilterRate(arg []byte, plan *bloom.Plan) (problem string) {
	rate, ok := command.ParseScore(arg)
	switch {
	case !ok:
		return "ERR bad error rate"
	case rate <= 0 || rate >= 1:
		return "ERR error rate must be in the range (0.000000, 1.000000)"
	}
	plan.Rate = rate
	return ""
}

func parseFilterCapacity(arg []byte, plan *bloom.Plan) (problem string) {
	capacity, ok := command.ParseInt(arg)
	switch {
	case !ok:
		return "ERR bad capacity"
	case capacity < 1 || capacity > bloom.MaxCapacity:
		return fmt.Sprintf("ERR capacity must be in the range [1, %d]", bloom.MaxCapacity)
	}
	plan.Capacity = uint64(capacity)
	return ""
}

func parseFilterGrowth(arg []byte, plan *bloom.Plan) (problem string) {
	growth, ok := command.ParseInt(arg)
	switch {
	case !ok:
		return "ERR bad expansion"
	case growth < 0 || growth > bloom.MaxGrowth:
		return fmt.Sprintf("ERR expansion must be in the range [0, %d]", bloom.MaxGrowth)
	}
	plan.Growth = uint32(growth)
	return ""
}
