package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv/hashslot"
)

const clusterSlots = hashslot.Count

// topology is one node's view of a Redis Cluster.
type topology struct {
	primaries []clusterNode // those that own slots, ordered by ID
	owner     [clusterSlots]uint16
	addrs     []string // of all nodes, replicas too
}

type clusterNode struct {
	id     string
	addrs  []string // with its hostname, if it announces one, and with its IP address
	myself bool     // the node whose view this is
}

// parseTopology parses the reply to CLUSTER NODES. It fails if a slot is being migrated or has no live
// primary: a key that moves between two scans would be missed by both. viewer is the address of the node
// that replied.
func parseTopology(text, viewer string) (*topology, error) {
	t := new(topology)
	var covered [clusterSlots]bool
	for _, line := range slices.Sorted(strings.Lines(text)) {
		f := strings.Fields(line) // id, address, flags, primary, ping, pong, epoch, link, slots…
		if len(f) < 8 {
			continue
		}
		flags := strings.Split(f[2], ",")
		node := clusterNode{id: f[0], addrs: nodeAddresses(f[1], viewer), myself: slices.Contains(flags, "myself")}
		if !slices.Contains(flags, "noaddr") {
			t.addrs = append(t.addrs, node.addrs...)
		}
		if len(f) == 8 || !slices.Contains(flags, "master") {
			continue
		}
		if slices.Contains(flags, "fail") {
			return nil, fmt.Errorf("the primary at %s has failed", node.addrs[0])
		}
		for _, slots := range f[8:] {
			if strings.HasPrefix(slots, "[") {
				return nil, fmt.Errorf("a slot is being migrated (%s at %s): let resharding finish, or run redis-cli --cluster fix", slots, node.addrs[0])
			}
			from, to, _ := strings.Cut(slots, "-")
			for slot := max(0, respclient.ToInt(from)); slot <= min(respclient.ToInt(cmp.Or(to, from)), clusterSlots-1); slot++ {
				t.owner[slot], covered[slot] = uint16(len(t.primaries)), true
			}
		}
		t.primaries = append(t.primaries, node)
	}
	if slices.Contains(covered[:], false) {
		return nil, errors.New("some slots have no primary")
	}
	return t, nil
}

// nodeAddresses turns "ip:port@bus,hostname,…" into addresses to dial. The hostname comes first, because a
// certificate is likely to name it. A node that has met no other one does not know its IP address.
func nodeAddresses(field, viewer string) (addrs []string) {
	addr, rest, _ := strings.Cut(field, "@")
	colon := strings.LastIndexByte(addr, ':')
	ip, port := addr[:max(colon, 0)], addr[colon+1:]
	if extra := strings.Split(rest, ","); len(extra) > 1 && extra[1] != "" {
		addrs = append(addrs, net.JoinHostPort(extra[1], port))
	}
	viewerHost, _, _ := net.SplitHostPort(viewer)
	return append(addrs, net.JoinHostPort(cmp.Or(ip, viewerHost), port))
}

// sameSlotOwners reports whether two views give every slot to the same node.
func (t *topology) sameSlotOwners(other *topology) bool {
	return t.owner == other.owner && slices.EqualFunc(t.primaries, other.primaries, func(a, b clusterNode) bool { return a.id == b.id })
}

// slotOf returns the hash slot of a key.
func slotOf(key string) uint16 { return uint16(hashslot.Of(key)) }
