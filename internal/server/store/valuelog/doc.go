// Package valuelog owns a server's volume: the store port on a log of its own.
//
// All heads are in memory (package keydir), with the place of each value, and as many values as there
// is room for (package valuecache). Others are asked of the system's cache. What is not there either is read
// beside the store: nobody waits for that but who asked. Writing is appending to the log. A volume is a
// folder of
//
//	0000000007.log  segments of the log, numbered by their generation, of a fixed size each
//	heads           the listing: the heads of all records, in the order of their hashes
//	heads.new       where the next one is written: the file of the one before, so that there is room
//	format          which releases can read it (package diskformat)
//
// A segment is frames, one after the other, and a frame is a batch. It counts as a whole or not at
// all:
//
//	frame    | header | value | value | … | entry | entry | … |
//	entry    a record (key and head), the removal of one, a flush, what is forgotten,
//	         the identity, where the store's copies are, or which segment is next
//	header   a checksum of the rest of it and of the entries, and one of the values;
//	         a mark of the segment's generation; the lengths; the apply sequence; up to
//	         where the log was synced; a sum of all that the volume holds
//
// Opening reads the listing, and then the log from the segment on that was begun with it:
//
//	older segments                   | the log since the listing
//	0003  0005  0006  0009           | 0010 → 0011 → 0012 → (0013, made before it is needed)
//	only their values are needed     | entries are carried out again
//
// Many rules follow from that. A delete need not outlive the older segments that hold its key:
// their entries are never read. A segment before the listing can be emptied: values that the
// directory still finds there are written again, as records; once that is synced the file becomes a
// later segment. Emptying begins when more than 1.6 times what is needed has been written to the
// segments that there are, and writes wait for it from 1.9 times on. Up to 128 MiB more are allowed.
//
// While the disk is short of room, nothing of that is: whatever is not needed is given back. Where the
// disk has none left at all, the log goes on in segments that were made ahead. One of them is always
// left to empty others into. So what makes room can be written as long as it does make room.
//
// After a loss of power any part of what was not synced may be missing. Where a frame is damaged
// the log ends, if nothing behind says that this place was synced, and goes on in a new segment. If
// something does, it is the disk: a value is then rotten, until it is written again; a damaged
// entry or listing is the end of the volume, as what it said is not known. To end the log at
// the first damage would take acknowledged writes for one bad sector. Of a segment that was
// used before, the old frames have another mark.
package valuelog
