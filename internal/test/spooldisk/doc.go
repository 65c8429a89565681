// Package spooldisk is a disk in memory for tests of the spool. It can be full, fail or freeze.
package spooldisk
