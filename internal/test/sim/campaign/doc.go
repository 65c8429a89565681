// Package campaign owns random histories of the simulated world.
//
// A seed draws a plan (params.go, plan.go): every parameter, then a list of steps. A run (run.go)
// carries the plan out in a world of its own, under faults (faults_*.go). Then it heals everything
// (heal.go) and judges (judge.go).
//
// A step holds all that it needs. So a plan still runs when steps are taken out, and a failing plan
// can be made smaller (shrink.go). The runner (runner.go) runs many seeds at a time, and counts the
// rare states that they reached (coverage.go).
package campaign
