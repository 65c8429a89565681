package resp

import "github.com/distributedstorage/ds/internal/frontend/topology"

// With --cluster the store is a Redis Cluster with one shard. It enforces the rules of many shards, so that
// an application which works here also works there.

// Cluster is the cluster as one client sees it. A session ends with its router's leadership, so it is
// constant.
type Cluster struct {
	Nodes  []topology.Node // by router number
	Leader int
	Self   int    // the router that the client has connected to
	Epoch  uint64 // grows with each leadership
	TLS    bool   // the client uses TLS
}

// JoinCluster makes the session serve as a node of a cluster. Call it before Feed. Limits.Databases must be
// 1.
func (s *Session) JoinCluster(c *Cluster) { s.client.cluster, s.client.checksSlots = c, true }

// isReplica reports whether the client has connected to a follower of a cluster. c may be nil.
func (c *Cluster) isReplica() bool { return c != nil && c.Self != c.Leader }

// mode returns the server mode of HELLO and INFO. c may be nil.
func (c *Cluster) mode() string {
	if c == nil {
		return "standalone"
	}
	return "cluster"
}

const errCrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"

// anySlot implements DS ANYSLOT. Backups and migrations use it, because their batches and transactions span
// slots.
func anySlot(c *call) {
	c.client.checksSlots = false
	c.ok()
}
