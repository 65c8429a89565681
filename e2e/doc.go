// Package e2e contains end-to-end tests that run the store in containers.
//
// Each test creates and removes its own router, servers, network and volumes. The tests need Docker and
// fresh images, so they are skipped unless TEST_E2E=1, which "make test-e2e" sets.
package e2e
