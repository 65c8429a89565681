package client

import "context"

// Scrub is the state of the scrub, which verifies all values on the servers' disks and repairs corrupt ones.
type Scrub struct {
	Running  bool      `json:"running"`
	Verified int64     `json:"verified"` // partition replicas verified by the running pass
	Copies   int64     `json:"copies"`   // partition replicas that the pass must verify in total
	Waits    string    `json:"waits"`    // why the pass is blocked; empty if it is not
	Current  ScrubPass `json:"current"`  // the most recently started pass
	Last     ScrubPass `json:"last"`     // the most recently completed pass
}

// ScrubPass describes one pass of the scrub. Each value counts once per replica.
type ScrubPass struct {
	Number     int64 `json:"number"`   // increases with each pass; 0 if there has been none
	Started    int64 `json:"started"`  // Unix milliseconds
	Finished   int64 `json:"finished"` // Unix milliseconds; 0 until the pass completes
	Values     int64 `json:"values"`
	Bytes      int64 `json:"bytes"`
	Repaired   int64 `json:"repaired"`   // corrupt values that were repaired
	Unrepaired int64 `json:"unrepaired"` // corrupt values that could not be repaired
}

// Scrub returns the state of the scrub (DS SCRUB).
func (c *Client) Scrub(ctx context.Context) (Scrub, error) { return c.callScrub(ctx, "scrub") }

// StartScrub starts an unthrottled pass, replacing any running one, and returns immediately (DS SCRUB
// START). The pass is complete when Last.Number has reached the returned Current.Number.
func (c *Client) StartScrub(ctx context.Context) (Scrub, error) {
	return c.callScrub(ctx, "scrub", "start")
}

func (c *Client) callScrub(ctx context.Context, args ...any) (Scrub, error) {
	reply, err := c.callAdmin(ctx, args...)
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
