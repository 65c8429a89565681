// Command chaos runs fault-injection scenarios against a store in containers.
//
// "make chaos" starts a temporary store in containers, injects faults while clients write and read, heals
// them, and checks NOLOSS, FRESH, NOGHOST, ONESTEP, CONV and LIVE. It removes everything afterwards except
// its report, chaos-report/chaos.html. The exit status is 0 if the properties held, 1 for a violation or a
// run that missed its faults' effects, and 2 if the run could not start.
//
// Package internal/test/robustness describes the workloads. When the router loses its volume, only the
// registers run. "go run ./chaos --help" lists the scenarios.
package main
