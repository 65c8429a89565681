// Package campaign implements randomized fault-injection testing on the deterministic simulator.
//
// A seed determines a plan (params.go, plan.go): all parameters, then a list of steps. A run (run.go)
// executes the plan in its own simulated world, with client traffic (clients.go, multi_key.go), faults
// (faults_*.go) and scripted scenarios (scenarios*.go). It checks invariants after every step. At the end
// it heals all faults (heal.go) and checks the final state and the client history (check_*.go).
//
// A step contains all of its random choices. A plan therefore still runs when steps are removed, which lets
// shrink.go minimize a failing one. The runner (runner.go) runs many seeds in parallel and counts the rare
// states that they reach (coverage.go).
package campaign
