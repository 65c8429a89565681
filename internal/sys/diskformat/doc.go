// Package diskformat reads and writes a volume's format marker, the file that records which releases can
// read the volume.
//
// The formats of a release are frozen: up to server format 6 and router format 7, which are format level 4
// of release 0.7.0. What is new belongs to a new level: see kv.FormatLevel.
//
// A new format needs an entry in [Server] or [Router], and a sample volume, which is never regenerated:
//
//	TMPDIR=/a/disk/of/32/MiB go test ./embed/stories -run TestVolumesOfAllFormats -write 1.2.3
package diskformat
