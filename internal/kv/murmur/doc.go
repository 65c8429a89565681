// Package murmur implements the hash function of Redis' HyperLogLog sketches and Bloom filters.
package murmur
