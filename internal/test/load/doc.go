// Package load runs clients that write unique values and record every outcome in a history.
//
// These clients serve correctness checks. The benchmark clients in internal/test/bench/load are cheaper,
// and treat every failure as fatal.
package load
