package fakeprimary

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/aof"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// Primary accepts one replica at a time. Set its fields before a client connects.
type Primary struct {
	Snapshot       bytes.Buffer      // the RDB file with which the replication stream starts
	FilterSettings string            // a script that gives the reply to CONFIG GET bf-*
	Types          map[string]string // the reply to TYPE for some keys

	t                          testing.TB
	addr, storeAddr, extraInfo string

	mu      sync.Mutex
	replica net.Conn
	offset  int
}

// Start serves until the test ends. The reply to INFO ends with extraInfo.
func Start(t testing.TB, storeAddr, extraInfo string) *Primary {
	p := &Primary{t: t, storeAddr: storeAddr, extraInfo: extraInfo, offset: 1}
	p.addr = require.Serve(t, require.Listen(t), p.serve)
	return p
}

// Addr returns the host:port of the proxy.
func (p *Primary) Addr() string { return p.addr }

// Replicate sends a command to the replica, if there is one. It does not run the command in the store.
func (p *Primary) Replicate(words ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.replica == nil {
		return
	}
	n, err := p.replica.Write(respcodec.AppendCommand(nil, words...))
	require.NoError(p.t, err)
	p.offset += n
}

func (p *Primary) serve(client net.Conn) {
	store, err := net.Dial("tcp", p.storeAddr)
	if err != nil {
		return
	}
	defer store.Close()
	go func() { _, _ = io.Copy(client, store) }()
	for in := aof.NewReader(client); ; {
		commands, err := in.Next()
		if err != nil {
			return
		}
		_, _ = store.Write(p.intercept(client, commands[0]))
	}
}

// intercept returns the command for the store.
func (p *Primary) intercept(client net.Conn, words []string) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case client == p.replica:
		return nil
	case words[0] == "PSYNC" && len(words) > 1:
		p.replica = client
		fmt.Fprintf(client, "+FULLRESYNC id %d\r\n$%d\r\n%s", p.offset, p.Snapshot.Len(), &p.Snapshot)
		return nil
	case words[0] == "PSYNC":
		words = []string{"ECHO", "wrong number of arguments"}
	case words[0] == "DS": // Redis has no snapshots
		words = []string{"NOSUCHCOMMAND"}
	case words[0] == "CONFIG" && words[len(words)-1] == "bf-*" && p.FilterSettings != "":
		words = []string{"EVAL", p.FilterSettings, "0"}
	case words[0] == "TYPE" && p.Types[words[1]] != "":
		words = []string{"ECHO", p.Types[words[1]]}
	case words[0] == "REPLCONF":
		words = []string{"PING"}
	case words[0] == "INFO":
		const info = "redis_version:7.2.4\nrole:master\nmaster_replid:id\nmaster_repl_offset:%d\n%s"
		words = []string{"ECHO", fmt.Sprintf(info, p.offset, p.extraInfo)}
	}
	return respcodec.AppendCommand(nil, words...)
}
