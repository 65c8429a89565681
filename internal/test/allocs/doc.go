// Package allocs measures heap allocation, for tests that feed malformed input to a parser.
package allocs
