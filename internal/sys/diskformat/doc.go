// Package diskformat reads and writes a volume's format marker, the file that records which releases can
// read the volume.
//
// A new format needs an entry in [Server] or [Router], and a sample volume, which is never regenerated:
//
//	TMPDIR=/a/disk/of/32/MiB go test ./embed/stories -run TestVolumesOfAllFormats -write 1.2.3
package diskformat
