// Package e2e contains end-to-end tests that run the store in containers.
//
// Each test creates and removes its own router, servers, network and volumes. The tests need Docker and
// fresh images, so they are skipped unless TEST_E2E=1, which "make test-e2e" sets.
//
// The tests run in a child process. However that ends, its supervisor kills the processes that the tests have started,
// and removes the Docker objects that have the run's random ID in their name or in a label. So a test must name each
// object with newName, and each Compose project with runID.
//
// The suite also runs the manual's Compose commands. After "make images", these commands test a stream and
// a queue of 2 GB in containers of 512 MiB. The second needs root.
//
//	DS_STREAM_ENTRIES=20000000 TEST_E2E=1 go test -v -timeout 1h -run StreamLarger ./e2e
//	DS_LIST_JOBS=10000000 TEST_E2E=1 go test -v -timeout 1h -run ListLarger ./e2e
//
// This command keeps all memory budgets of a small container under pressure for five minutes:
//
//	TEST_E2E=1 go test -v -run AllBudgets ./e2e -pressure 5m
//
//test:e2e
package e2e
