// Package stories contains scenario tests that run a complete in-process store through failures, restarts
// and recovery.
//
// Some tests send random commands to the store and to a redis-server, whose replies must be equal. These
// run a million commands each: on streams, on other collections, and of SORT, HyperLogLog and geo.
//
//	TEST_SCALE=112 go test ./embed/stories -run StreamsAnswer
//	TEST_SCALE=230 go test ./embed/stories -run CollectionsAnswer
//	TEST_SCALE=200 go test ./embed/stories -run SearchesAnswer
//
//test:slowrace
package stories
