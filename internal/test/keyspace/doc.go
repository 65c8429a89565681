// Package keyspace runs the commands of package command and of the data types in tests, without a core.
package keyspace
