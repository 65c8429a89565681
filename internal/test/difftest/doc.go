// Package difftest implements differential tests, which compare the store's replies with those of a real
// redis-server.
package difftest
