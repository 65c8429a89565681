// Package diskformat reads and writes a volume's format marker, the file that records which releases can
// read the volume.
//
// The formats of a release are frozen: up to server format 4 and router format 5, which are format level 2
// of release 0.5.0. What is new belongs to level 3, which release 0.6.0 freezes: see kv.FormatLevel.
//
// A new format needs an entry in [Server] or [Router], and a sample volume, which is never regenerated:
//
//	TMPDIR=/a/disk/of/32/MiB go test ./embed/stories -run TestVolumesOfAllFormats -write 1.2.3
package diskformat
