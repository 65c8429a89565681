// Package peers tracks the router's servers: their sessions, capacity and outstanding requests.
//
// Each server has a lane, which holds the requests that await its response (lane.go). Their latency decides
// whether the server is slow (latency.go). A slow server gets only requests that no other replica can
// serve.
package peers
