// Package stories contains scenario tests that run a complete in-process store through failures, restarts
// and recovery.
//
// Some tests send random commands to the store and to a redis-server, whose replies must be equal. These
// run a million commands each: on streams, on other collections, and of SORT, HyperLogLog and geo.
//
//	go test ./embed/stories -run StreamsAnswer -stream-programs 1000
//	go test ./embed/stories -run CollectionsAnswer -collection-programs 3000
//	go test ./embed/stories -run AsRedisDoes -search-programs 2500
package stories
