package stories

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
)

// A server without the secret connects with an empty data directory and the number of a server that is
// down. It must be rejected, and the real server must be able to rejoin.
func TestIntruderGetsNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := embedtest.New(t, embed.RouterConfig{SecretFile: filepath.Join(dir, "secret")})
	pairs := write(t, c, "value")
	c.StopServer(1)
	guess := filepath.Join(dir, "guess")
	check(t, os.WriteFile(guess, []byte("sixteen bytes or more"), 0o600))
	for _, file := range []string{"", guess} {
		intruder := embed.Server(embed.ServerConfig{
			Router: c.Router().ServersAddr(), Number: 1, Data: t.TempDir(), SecretFile: file,
		})
		check(t, intruder.Start())
		defer intruder.TurnOff()
		c.Await("the intruder is turned away", func(context.Context) error {
			if err := intruder.Healthy(); err == nil || !strings.Contains(err.Error(), "--secret-file") {
				return fmt.Errorf("it says %v", err)
			}
			return nil
		})
	}
	c.AwaitState(1, client.Away)
	c.StartServer(1)
	c.AwaitInSync()
	c.AssertEverywhere(pairs...)
}
