// Package history records client operations and their outcomes, for package check.
package history
