// Package killfs implements a fault-injecting file system. It simulates kill -9 by discarding all writes
// from a chosen moment on, and a broken disk by failing syncs.
package killfs
