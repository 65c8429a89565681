package rediscompat

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// host is a pair of network and mount namespaces. It is the ID of the process that keeps them.
type host int

// network is three hosts for the store and one for its clients, which has the bridge between them. It is not
// connected to the machine's own network, and disappears with the test's process.
type network struct {
	clients   host
	hosts     [3]host
	hostsFile string
}

const clientsAddress = "10.0.0.1"

func hostAddress(n int) string { return fmt.Sprint("10.0.0.", 10+n) }

// newNetwork creates the hosts. They know each other as router-0, router-1 and router-2.
func newNetwork(t *testing.T) *network {
	difftest.Need(t, "ip", "iproute2")
	if out, err := exec.Command("unshare", "--net", "--mount", "true").CombinedOutput(); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("cannot create namespaces: %v: %s", err, out)
		}
		t.Skipf("skipped: the test needs root, to create namespaces: %s", out)
	}
	names, file := "127.0.0.1 localhost\n", filepath.Join(t.TempDir(), "hosts")
	w := &network{hostsFile: file}
	for n := range w.hosts {
		names += fmt.Sprintf("%s router-%d\n", hostAddress(n), n)
	}
	require.NoError(t, os.WriteFile(file, []byte(names), 0o644))
	w.clients = newHost(t, file)
	w.clients.ip(t, "link add hub address 02:00:00:00:00:01 type bridge", "address add "+clientsAddress+"/24 dev hub", "link set hub up")
	for n := range w.hosts {
		w.hosts[n] = w.addHost(t, n)
	}
	return w
}

// addHost creates host n, and connects it to the bridge.
func (w *network) addHost(t *testing.T, n int) host {
	h := newHost(t, w.hostsFile)
	w.clients.ip(t, fmt.Sprintf("link add port%d type veth peer name eth0 address %s netns %d", n, hardwareAddress(n), h),
		fmt.Sprintf("link set port%d master hub up", n),
		// Without a permanent entry, a failed ARP lookup would soon tell clients that the host is unreachable.
		fmt.Sprintf("neighbour replace %s lladdr %s dev hub nud permanent", hostAddress(n), hardwareAddress(n)))
	h.ip(t, "address add "+hostAddress(n)+"/24 dev eth0", "link set eth0 up")
	return h
}

func hardwareAddress(n int) string { return fmt.Sprint("02:00:00:00:00:1", n) }

// unplug makes host n drop all packets in both directions, without any notice.
func (w *network) unplug(t *testing.T, n int) {
	w.clients.ip(t, fmt.Sprintf("link set port%d nomaster", n))
}

func (w *network) plug(t *testing.T, n int) {
	w.clients.ip(t, fmt.Sprintf("link set port%d master hub", n))
}

func newHost(t *testing.T, hostsFile string) host {
	cmd := exec.Command("unshare", "--net", "--mount", "sh", "-ec", `mount --bind "$0" /etc/hosts; ip link set lo up; echo ready; exec cat`, hostsFile)
	_, out := startPiped(t, cmd) // cat exits when its input is closed
	if line, _ := out.ReadString('\n'); line != "ready\n" {
		t.Fatalf("cannot create a host: %s", line)
	}
	return host(cmd.Process.Pid)
}

// enter returns the arguments with which nsenter runs a program on the host, in the directory dir.
func (h host) enter(dir string, argv ...string) []string {
	return append([]string{"--target", strconv.Itoa(int(h)), "--net", "--mount", "--wdns=" + dir}, argv...)
}

// command returns a command that runs on the host, and is killed when ctx ends.
func (h host) command(ctx context.Context, dir string, argv ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", h.enter(dir, argv...)...)
}

func (h host) ip(t *testing.T, commands ...string) {
	t.Helper()
	cmd := h.command(t.Context(), "/", "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ip %q: %v: %s", commands, err, out)
	}
}

// dial connects from the host to an IP address and port.
func (h host) dial(ctx context.Context, _, address string) (conn net.Conn, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		var namespace *os.File
		if namespace, err = os.Open(fmt.Sprintf("/proc/%d/ns/net", h)); err != nil {
			return
		}
		defer namespace.Close()
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}()
	<-done
	return conn, err
}
