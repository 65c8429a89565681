//go:build unix

package config

import (
	"bufio"
	"os"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/test/require"
)

// A stalled log reader must not block logging, and output resumes when the reader does.
func TestStalledLogReader(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	was := os.Stderr
	os.Stderr = w
	log := Log{}.Logger()
	os.Stderr = was
	const lines = 10_000 // more than a pipe holds
	for range lines {
		log.Info("nobody reads this", zap.String("text", strings.Repeat("x", 100)))
	}
	in := bufio.NewScanner(r)
	read := 0
	for ; read == 0 || !canWrite(w.Fd()); read++ {
		in.Scan()
	}
	log.Info("somebody reads")
	w.Close()
	last := ""
	for ; in.Scan(); read++ {
		last = in.Text()
	}
	if !strings.Contains(last, "somebody reads") || read >= lines {
		t.Errorf("%d lines were read; the last is %q", read, last)
	}
}
