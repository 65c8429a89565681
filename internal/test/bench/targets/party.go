package targets

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// startTimeout is an end to waiting, not a demand.
const startTimeout = time.Minute

// Kind is a party that can be started.
type Kind struct {
	Name string

	// Confirm is the command by which a client of it makes sure of its writes; empty = it need not.
	Confirm string

	start func(context.Context, *Target) error
}

// Target is a running store.
type Target struct {
	Kind
	Addr      netip.AddrPort // for clients
	folder    string
	processes map[string]*testbed.Program
}

// Start starts a party whose data are below the folder, and waits until it is ready.
func (k Kind) Start(ctx context.Context, folder string) (*Target, error) {
	p := &Target{Kind: k, Addr: testbed.FreePort(), folder: filepath.Join(folder, k.Name), processes: map[string]*testbed.Program{}}
	if err := os.Mkdir(p.folder, 0o755); err != nil {
		return nil, err
	}
	if err := k.start(ctx, p); err != nil {
		err = fmt.Errorf("starting %s: %w\n%s", k.Name, err, p.logs())
		return nil, errors.Join(err, p.Stop())
	}
	return p, nil
}

// run starts one process.
func (p *Target) run(program *testbed.Program) error {
	p.processes[program.Name] = program
	return program.Start()
}

// Names gives the processes whose names begin like this.
func (p *Target) Names(prefix string) (list []string) {
	for name := range p.processes {
		if strings.HasPrefix(name, prefix) {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return list
}

// Kill ends one process at once.
func (p *Target) Kill(name string) { p.processes[name].Kill() }

// Lose kills a process for good. A party that has none of this name is as it was.
func (p *Target) Lose(name string) {
	if p.processes[name] != nil {
		p.Kill(name)
		delete(p.processes, name)
	}
}

// Again starts a process that was killed, with the data it had. If wiped is set, it has none.
func (p *Target) Again(name string, wiped bool) error {
	if wiped {
		if err := os.RemoveAll(p.processes[name].Dir); err != nil {
			return err
		}
	}
	return p.processes[name].Start()
}

// answers waits until a client gets an answer that is no error.
func (p *Target) answers(ctx context.Context, command ...any) error {
	client := redis.NewClient(&redis.Options{Addr: p.Addr.String(), DisableIdentity: true, ReadTimeout: startTimeout, Protocol: 2})
	defer client.Close()
	return testbed.Until(ctx, startTimeout, p.Name+" answers", func(ctx context.Context) (bool, string) {
		err := client.Do(ctx, command...).Err()
		return err == nil, fmt.Sprint(err)
	})
}

// logs is the end of what its processes said.
func (p *Target) logs() (text string) {
	for _, program := range p.processes {
		text += fmt.Sprintf("%s: %s\n", program.Name, program.Tail(5))
	}
	return text
}

// Stop ends its processes at once and removes its data.
func (p *Target) Stop() error {
	for name := range p.processes {
		p.Kill(name)
	}
	return os.RemoveAll(p.folder)
}
