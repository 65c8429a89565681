// Package brokendisk tests the store's guarantees while the router's disk is failing.
package brokendisk
