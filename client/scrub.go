package client

import "context"

// Scrub is the state of the scrub, which verifies all values on the servers' disks and repairs corrupt ones.
type Scrub struct {
	Running  bool      `json:"running"`
	Verified int64     `json:"verified"` // copies of partitions that the running pass has verified
	Copies   int64     `json:"copies"`   // copies of partitions that it has to verify in all
	Waits    string    `json:"waits"`    // why it can't complete now; empty if it can
	Current  ScrubPass `json:"current"`  // the latest pass that started
	Last     ScrubPass `json:"last"`     // the latest pass that completed
}

// ScrubPass is one pass of the scrub. A value counts once for each of its copies.
type ScrubPass struct {
	Number     int64 `json:"number"`   // rises with each pass; 0 = there was none
	Started    int64 `json:"started"`  // Unix milliseconds
	Finished   int64 `json:"finished"` // Unix milliseconds; 0 = not yet
	Values     int64 `json:"values"`
	Bytes      int64 `json:"bytes"`
	Repaired   int64 `json:"repaired"`   // corrupt values that are intact again
	Unrepaired int64 `json:"unrepaired"` // corrupt values that could not be repaired
}

// Scrub is DS SCRUB: it returns the state of the scrub.
func (c *Client) Scrub(ctx context.Context) (Scrub, error) { return c.askScrub(ctx, "scrub") }

// StartScrub is DS SCRUB START: it begins an unthrottled pass, which replaces a running one, and returns at once.
// The pass is complete when Last.Number has reached the returned Current.Number.
func (c *Client) StartScrub(ctx context.Context) (Scrub, error) {
	return c.askScrub(ctx, "scrub", "start")
}

func (c *Client) askScrub(ctx context.Context, args ...any) (Scrub, error) {
	reply, err := c.ask(ctx, args...)
	if err != nil {
		return Scrub{}, err
	}
	f, err := decodeFields(reply)
	if err != nil {
		return Scrub{}, err
	}
	s := Scrub{Running: f.number("running") == 1, Verified: f.number("verified"), Copies: f.number("copies"), Waits: f.text("waits")}
	if s.Current, err = decodeScrubPass(f["current"]); err != nil {
		return Scrub{}, err
	}
	s.Last, err = decodeScrubPass(f["last"])
	return s, err
}

func decodeScrubPass(v any) (ScrubPass, error) {
	f, err := decodeFields(v)
	return ScrubPass{
		Number: f.number("number"), Started: f.number("started"), Finished: f.number("finished"), Values: f.number("values"),
		Bytes: f.number("bytes"), Repaired: f.number("repaired"), Unrepaired: f.number("unrepaired"),
	}, err
}
