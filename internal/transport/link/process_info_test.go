package link

import (
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestProcessInfoRoundTrip(t *testing.T) {
	frames := wire.Append(nil, &wire.Frame{Type: wire.Ready, Seq: 2, Session: &wire.Session{Zone: "rack-1"}})
	if frame, info := CutProcessInfo(frames); info != nil || len(frame) != len(frames) {
		t.Errorf("a Ready of an earlier release has %+v", info)
	}
	want := ProcessInfo{Release: "1.2.3", Uptime: time.Hour, Storage: hostfs.PodVolume}
	frames = AddProcessInfo(wire.Append(frames, &wire.Frame{Type: wire.Goodbye, Seq: 3}), want)
	ready, err := wire.Split(frames, 2)
	require.NoError(t, err)
	if next, err := wire.Split(frames[len(ready):], 3); err != nil || FrameType(next) != wire.Goodbye {
		t.Errorf("the next frame: %v", err)
	}
	var f wire.Frame
	frame, info := CutProcessInfo(ready)
	if err := wire.Decode(frame, &f); err != nil || f.Session.Zone != "rack-1" || info == nil || *info != want {
		t.Errorf("%+v, %+v, %v", f.Session, info, err)
	}
	ready[codeAt] = 255 // longer than the frame
	if frame, info := CutProcessInfo(ready); info != nil || len(frame) != len(ready) {
		t.Errorf("a malformed trailer gives %+v", info)
	}
}
