package main

import (
	"context"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/ops/health"
)

type lossCmd struct {
	Acknowledge bool `help:"Remove the loss from the status, and end its alert."`
}

// Run shows or acknowledges the known losses of data.
func (c *lossCmd) Run(s *session) error {
	var loss client.Loss
	err := s.withClient(0, false, func(ctx context.Context, router *client.Client) (err error) {
		if c.Acknowledge {
			loss, err = router.AcknowledgeLoss(ctx)
		} else {
			loss, err = router.Loss(ctx)
		}
		return err
	})
	if err != nil {
		return unwrapRefusal(err)
	}
	text := health.DescribeLoss(status.Loss{Count: uint64(loss.Count), At: loss.At, Cause: loss.Cause}, time.Now().UnixMilli())
	switch {
	case loss.Count == 0:
		text = "no loss awaits acknowledgement"
	case c.Acknowledge:
		text = "acknowledged: " + text
	default:
		text += "\n" + health.LossAdvice
		s.status = exitNo
	}
	return s.show(loss, func() { fmt.Fprintln(s.out, text) })
}
