// Package lint enforces the repository's own source rules, as tests.
//
// Each rule is a function from a set of files to findings. lint_test.go applies all rules to the
// repository, and planted_test.go checks that each one detects a violation.
//
//test:norace
package lint
