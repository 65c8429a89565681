package router

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
)

// WriteAutomaticDump writes a dump that clients do not notice, and that does not count as a backup.
func WriteAutomaticDump(ctx context.Context, port *respserver.Server, path string, fast bool) (keys int64, err error) {
	var closers []func()
	defer func() {
		for _, closeConn := range closers {
			closeConn()
		}
	}()
	serve := func(conn net.Conn) { closers = append(closers, port.ServeHidden(conn)) }
	cmd, release, err := childCommand(ctx, serve, "backup", "--automatic", "--json", fmt.Sprint("--fast=", fast), filepath.Base(path))
	if err != nil {
		return 0, err
	}
	defer release()
	var notes strings.Builder
	cmd.Dir, cmd.Stderr = filepath.Dir(path), &notes
	cmd.Env = append(cmd.Env, "TMPDIR=.")
	output, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("%w: %.*s", err, maxChildOutput, strings.TrimSpace(notes.String()))
	}
	var result struct{ Keys int64 }
	err = json.Unmarshal(output, &result)
	return result.Keys, err
}
