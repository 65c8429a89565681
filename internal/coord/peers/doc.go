// Package peers owns what the router knows of its servers.
//
// Each server has a lane: the requests that were sent to it and are not answered yet (lane.go). By
// these it is judged (latency.go): a slow server is only asked for what no other copy can do.
package peers
