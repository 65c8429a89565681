// Package cadence lets the periodic tasks of a process wake up together.
//
// Each moment at which an idle Go program wakes up costs about ten context switches, because the runtime's monitor
// polls for as long as any goroutine runs. Tasks that share the moment share that cost.
package cadence
