// Package build owns the name of the build that runs.
package build
