package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

const clusterSlots = 16384

// topology is one node's view of a Redis Cluster.
type topology struct {
	primaries []clusterNode // those that own slots, ordered by ID
	owner     [clusterSlots]uint16
	addrs     []string // of all nodes, replicas too
}

type clusterNode struct {
	id, addr string
	myself   bool // the node whose view this is
}

// parseTopology parses the reply to CLUSTER NODES. It fails unless every slot is at rest on a live primary:
// a key that moves between two scans would be missed by both. viewer is the address that was asked.
func parseTopology(text, viewer string) (*topology, error) {
	t := new(topology)
	var covered [clusterSlots]bool
	for _, line := range slices.Sorted(strings.Lines(text)) {
		f := strings.Fields(line) // id, address, flags, primary, ping, pong, epoch, link, slots…
		if len(f) < 8 {
			continue
		}
		flags := strings.Split(f[2], ",")
		node := clusterNode{id: f[0], addr: nodeAddress(f[1], viewer), myself: slices.Contains(flags, "myself")}
		if !slices.Contains(flags, "noaddr") {
			t.addrs = append(t.addrs, node.addr)
		}
		if len(f) == 8 || !slices.Contains(flags, "master") {
			continue
		}
		if slices.Contains(flags, "fail") {
			return nil, fmt.Errorf("the primary at %s has failed", node.addr)
		}
		for _, slots := range f[8:] {
			if strings.HasPrefix(slots, "[") {
				return nil, fmt.Errorf("a slot is being migrated (%s at %s): let resharding finish, or run redis-cli --cluster fix", slots, node.addr)
			}
			from, to, _ := strings.Cut(slots, "-")
			for slot := max(0, toInt(from)); slot <= min(toInt(cmp.Or(to, from)), clusterSlots-1); slot++ {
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

// nodeAddress turns "ip:port@bus,hostname,…" into an address to dial. A node that has met no other one
// does not know its IP address.
func nodeAddress(field, viewer string) string {
	addr, rest, _ := strings.Cut(field, "@")
	colon := strings.LastIndexByte(addr, ':')
	hostname := ""
	if extra := strings.Split(rest, ","); len(extra) > 1 {
		hostname = extra[1]
	}
	viewerHost, _, _ := net.SplitHostPort(viewer)
	return net.JoinHostPort(cmp.Or(hostname, addr[:max(colon, 0)], viewerHost), addr[colon+1:])
}

// agrees reports whether two views give every slot to the same node.
func (t *topology) agrees(other *topology) bool {
	return t.owner == other.owner && slices.EqualFunc(t.primaries, other.primaries, func(a, b clusterNode) bool { return a.id == b.id })
}

// slotOf returns the hash slot of a key: the CRC16 (XMODEM) of its hash tag, or else of the whole key.
func slotOf(key string) uint16 {
	if _, rest, ok := strings.Cut(key, "{"); ok {
		if tag, _, ok := strings.Cut(rest, "}"); ok && tag != "" {
			key = tag
		}
	}
	var crc uint16
	for i := range len(key) {
		crc ^= uint16(key[i]) << 8
		for range 8 {
			crc = crc<<1 ^ 0x1021*(crc>>15)
		}
	}
	return crc % clusterSlots
}
