// Package dump reads and writes backup files, in Redis' RDB format or as JSON Lines.
//
// A collection is streamed, one member at a time. A string is streamed in RDB, and held in memory in JSON
// Lines. Package rdb has the codec of RDB, which DUMP and RESTORE use too.
package dump
