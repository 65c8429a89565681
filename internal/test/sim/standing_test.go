package sim

import "testing"

// TestWhoAnswers: a server that is about to stop dials nobody any more, and one that is linked to a
// router which was replaced does not answer the other.
func TestWhoAnswers(t *testing.T) {
	w := New(2, 1)
	if err := w.Router.Start(); err != nil {
		t.Fatal(err)
	}
	for _, s := range w.Servers {
		if err := s.Start(); err != nil {
			t.Fatal(err)
		}
	}
	w.Settle()
	w.Pass(200)
	stops, stays := w.Servers[0], w.Servers[1]
	if !stops.Reachable() || !stays.Well() {
		t.Fatal("the servers are not well")
	}
	stops.Stop()
	if stops.Reachable() {
		t.Error("a server that stops counts as one that would dial")
	}
	w.Fork()
	if err := w.Router.Start(); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	if stays.Well() {
		t.Error("a server of the router that stands still counts as one that answers the other")
	}
}
