// Package build reports the version of the running binary.
package build
