package stories

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
)

func TestFaultInjectionRequiresKillable(t *testing.T) {
	t.Parallel()
	router := embed.Router(embed.RouterConfig{Data: t.TempDir()})
	check(t, router.Start())
	defer router.TurnOff()
	server := embed.Server(embed.ServerConfig{Data: t.TempDir(), Router: router.ServersAddr()})
	check(t, server.Start())
	defer server.TurnOff()
	for want, call := range map[string]func(){
		"RouterNode.Kill requires RouterConfig.Killable":      router.Kill,
		"RouterNode.BreakDisk requires RouterConfig.Killable": func() { router.BreakDisk(true) },
		"ServerNode.Kill requires ServerConfig.Killable":      server.Kill,
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("the panic is %q, want %q", got, want)
				}
			}()
			call()
		}()
	}
}

func TestStopServerThatIsNotRunning(t *testing.T) {
	t.Parallel()
	r := &fatalRecorder{TB: t}
	c := embedtest.Idle(r, embed.RouterConfig{})
	r.wantFatal("server 0 is not running", func() { c.StopServer(0) })
	r.wantFatal("server 7 is not running", func() { c.KillServer(7) })
}
