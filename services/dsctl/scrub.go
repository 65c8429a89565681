package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/ops/health"
)

type scrubCmd struct {
	Status bool          `help:"Only show the progress, and the last complete pass." xor:"mode"`
	NoWait bool          `help:"Start the pass, and do not wait for it." xor:"mode"`
	Every  time.Duration `help:"Polling interval." default:"200ms" hidden:""`
}

// Run starts a scrub pass and waits for it, or shows the state of the scrub.
func (c *scrubCmd) Run(s *session) error {
	var state client.Scrub
	err := s.withClient(0, false, func(ctx context.Context, router *client.Client) (err error) {
		if c.Status {
			state, err = router.Scrub(ctx)
		} else {
			state, err = router.StartScrub(ctx)
		}
		return err
	})
	if err != nil {
		return unwrapRefusal(err)
	}
	switch pass := state.Current.Number; {
	case c.NoWait:
	case c.Status:
		if state.Current.Unrepaired+state.Last.Unrepaired > 0 {
			s.status = exitNo
		}
	default:
		if err := c.waitForPass(s, &state); err != nil && s.ctx.Err() == nil { // the pass continues after Ctrl-C
			return unwrapRefusal(err)
		}
		if state.Last.Number < pass || state.Last.Unrepaired > 0 {
			s.status = exitNo
		}
	}
	return s.show(state, func() { printScrub(s.out, &state) })
}

// waitForPass updates state until its current pass or a later one is complete, or --timeout is over.
func (c *scrubCmd) waitForPass(s *session, state *client.Scrub) error {
	pass, noted := state.Current.Number, ""
	bar := newProgressBar(s.notes, "replicas")
	defer bar.end()
	return s.withClient(0, true, func(ctx context.Context, router *client.Client) error {
		_, err := pollUntil(ctx, true, c.Every, router.Scrub, func(now client.Scrub) bool {
			if *state = now; now.Waits != "" && now.Waits != noted {
				bar.note("the pass can't complete while " + now.Waits)
				noted = now.Waits
			}
			bar.show(now.Verified, now.Copies)
			return now.Last.Number >= pass || !now.Running // an adoption of the servers forgets the pass
		})
		return err
	})
}

func printScrub(out io.Writer, s *client.Scrub) {
	if s.Running {
		fmt.Fprintf(out, "running: %s of %s partition replicas, %s\n", health.Grouped(s.Verified), health.Grouped(s.Copies), describePass(&s.Current))
		if s.Waits != "" {
			fmt.Fprintln(out, "it can't complete while "+s.Waits)
		}
	}
	if s.Last.Number == 0 {
		fmt.Fprintln(out, "no complete pass yet")
	} else {
		fmt.Fprintf(out, "last complete pass: %s, took %s, %s\n", time.UnixMilli(s.Last.Finished).UTC().Format(time.RFC3339),
			health.Span((s.Last.Finished-s.Last.Started)/1000), describePass(&s.Last))
	}
	if s.Current.Unrepaired+s.Last.Unrepaired > 0 {
		fmt.Fprintln(out, "the servers' logs name the corrupt keys: start any servers that are down, otherwise overwrite or delete the keys; then scrub again")
	}
}

func describePass(p *client.ScrubPass) string {
	return fmt.Sprintf("%s values (%s) verified, %s repaired, %s still corrupt",
		health.Grouped(p.Values), formatSize(p.Bytes), health.Grouped(p.Repaired), health.Grouped(p.Unrepaired))
}
