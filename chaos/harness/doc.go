// Package harness provides the setup that the mixed and soak commands share.
package harness
