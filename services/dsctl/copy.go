package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/glance"
	"github.com/distributedstorage/ds/internal/transfer"
)

type copyCmd struct {
	From        string `required:"" help:"The store to copy: Redis 6 or newer, or another of these." env:"DS_FROM" placeholder:"redis://HOST:PORT"`
	Replace     bool   `help:"This store may have keys; those of the other are overwritten."`
	StringsOnly bool   `help:"Leave out keys that are no strings."`
	Fast        bool   `help:"Do not rest while others use the store."`
}

// Run copies until Ctrl-C.
func (c *copyCmd) Run(s *session) error {
	from, err := transfer.ParseURL(c.From)
	if err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	if from.TLS != nil {
		from.TLS = s.tls
	}
	bar := newBar(s.notes, "keys")
	follows := false
	keys, err := transfer.Copy(s.ctx, from, s.address(), c.Replace,
		transfer.Options{Fast: c.Fast, StringsOnly: c.StringsOnly, Progress: bar.show, Note: bar.note}, func(keys int64) {
			if !follows {
				follows = true
				bar.note(glance.Grouped(keys) + " keys copied, 0 behind. It goes on with what changes: switch your clients, then press Ctrl-C.")
			}
		})
	bar.end()
	if errors.Is(err, context.Canceled) {
		err = fmt.Errorf("it was stopped after %s keys, before all were copied", glance.Grouped(keys))
	}
	if err != nil {
		return err
	}
	return s.show(map[string]int64{"keys": keys}, func() { fmt.Fprintln(s.out, "all is copied") })
}
