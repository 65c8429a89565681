package client

import "context"

// Loss describes the losses of data that the operator has not acknowledged.
type Loss struct {
	Count int64  `json:"count"` // incidents, not keys; 0 if there is none
	At    int64  `json:"at"`    // when the latest was detected, in Unix milliseconds
	Cause string `json:"cause"` // of the latest
}

// Loss returns the unacknowledged losses (DS LOSS).
func (c *Client) Loss(ctx context.Context) (Loss, error) { return c.callLoss(ctx, "loss") }

// AcknowledgeLoss removes all losses from the status, and returns them (DS LOSS ACKNOWLEDGE).
func (c *Client) AcknowledgeLoss(ctx context.Context) (Loss, error) {
	return c.callLoss(ctx, "loss", "acknowledge")
}

func (c *Client) callLoss(ctx context.Context, args ...any) (Loss, error) {
	reply, err := c.callAdmin(ctx, args...)
	if err != nil {
		return Loss{}, err
	}
	f, err := decodeFields(reply)
	return Loss{Count: f.number("count"), At: f.number("at"), Cause: f.text("cause")}, err
}
