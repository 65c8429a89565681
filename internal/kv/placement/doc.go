// Package placement maps the replicas of each partition to servers, and plans rebalancing.
//
// A new store uses round-robin placement. With 3 servers and 2 replicas, partition 0 is on servers 0 and 1,
// partition 1 on servers 1 and 2, partition 2 on servers 2 and 0, and so on. After a resize,
// Places.NextChange moves replicas one at a time toward a Target.
package placement
