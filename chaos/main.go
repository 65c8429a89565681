// Command chaos runs fault-injection scenarios against a store in containers.
//
// It starts its own store, injects faults under load, heals them, and checks the store's guarantees.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"github.com/distributedstorage/ds/chaos/account"
	"github.com/distributedstorage/ds/chaos/report"
	"github.com/distributedstorage/ds/chaos/schedule"
	"github.com/distributedstorage/ds/internal/test/load"
)

// settings holds the flags. "make chaos" sets those that have an environment variable.
type settings struct {
	Seed     uint64        `env:"SEED" help:"Everything is drawn from it; 0 takes the clock's and prints it." default:"0"`
	Scenario string        `env:"SCENARIO" help:"${scenarios}. Several with commas, on one store where that is possible; every = each of them." default:"mix"`
	Duration time.Duration `env:"DURATION" help:"How long one scenario breaks things, about." default:"100s"`
	Heal     time.Duration `help:"The time the healed store has to converge." default:"60s"`
	Live     time.Duration `help:"The time to answer on a key whose servers are all well, while others suffer." default:"1500ms"`
	Workers  int           `help:"Clients." default:"12"`
	Rate     int           `help:"Operations a second of one client, at most." default:"100"`
	HotKeys  int           `help:"Keys of each database that many clients write." default:"200"`
	MaxValue int           `help:"Bytes of a value, about." default:"1024"`
	Files    string        `help:"A folder whose files are written meanwhile, each once." type:"existingdir"`
	Report   string        `help:"The folder for the account as JSON and as a page." default:"chaos-report" type:"path"`
	Dir      string        `help:"The folder of docker-compose.yml." default:"." type:"existingdir"`
	Build    bool          `help:"Build the images first (--no-build: take those that are there)." default:"true" negatable:""`
	Keep     bool          `help:"Leave the project running when the verdict is bad."`
}

func main() {
	load.SilenceRedisLog()
	var s settings
	kong.Parse(&s, kong.Name("chaos"), kong.Vars{"scenarios": describeScenarios()},
		kong.Description("Breaks a store of its own while clients write to it, heals it, and demands that every promise was kept."))
	if s.Seed == 0 {
		s.Seed = uint64(time.Now().UnixNano()) % 1_000_000
	}
	plans, err := s.plans()
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(runPlans(ctx, s, plans))
}

// plans builds the plans of the selected scenarios, so that errors are reported before anything starts.
func (s settings) plans() ([]schedule.Plan, error) {
	names := strings.Split(s.Scenario, ",")
	if s.Scenario == "every" {
		names = schedule.Names()
	}
	var plans []schedule.Plan
	for _, name := range names {
		plan, err := schedule.New(strings.TrimSpace(name), s.Seed, servers, s.Duration)
		if err != nil {
			return nil, err
		}
		plans = append(plans, plan)
	}
	return plans, nil
}

// runPlans runs the plans and returns the exit status: 0 if all passed, 1 if one failed, 2 if the report
// could not be written.
func runPlans(ctx context.Context, s settings, plans []schedule.Plan) int {
	status := 0
	var accounts []*account.Scenario
	arena := &runner{settings: s}
	for _, plan := range plans {
		played := arena.runScenario(ctx, plan)
		accounts = append(accounts, played)
		if !played.Passed() {
			status = 1
		}
		if ctx.Err() != nil {
			break
		}
	}
	arena.destroy()
	account.Table(os.Stdout, accounts)
	if err := s.writeReport(accounts); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		status = 2
	}
	return status
}

// writeReport writes the report files and prints their paths.
func (s settings) writeReport(accounts []*account.Scenario) error {
	again := fmt.Sprintf("make chaos SEED=%d SCENARIO=%s DURATION=%v", s.Seed, s.Scenario, s.Duration)
	files, err := report.Write(s.Report, accounts, again)
	if err != nil {
		return err
	}
	fmt.Printf("\nagain: %s\n%s\n", again, strings.Join(files, "\n"))
	return nil
}

func describeScenarios() string {
	var lines []string
	for _, name := range schedule.Names() {
		lines = append(lines, name+" = "+schedule.About(name))
	}
	return strings.Join(lines, "; ")
}
