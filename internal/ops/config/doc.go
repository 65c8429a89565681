// Package config parses and validates the settings of the router and the server, from flags and environment
// variables. It reports all errors at once.
package config
