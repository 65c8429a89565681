// Package diskformat owns the file in each volume that says which releases can read it.
//
// A new format gets a row in [Server] or [Router], and a sample of its volumes, which is never written anew:
//
//	TMPDIR=/a/disk/of/32/MiB go test ./embed/stories -run TestVolumesOfAllFormats -write 1.2.3
package diskformat
