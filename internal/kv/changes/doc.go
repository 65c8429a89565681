// Package changes defines the format of the change feed (DS FEED), and the state that it describes.
//
// The feed is a byte stream of records and cuts. The state at a cut has, for each key, the newest record
// since the start of the latest complete base. So the order of the records between two cuts is irrelevant,
// and duplicates are harmless. A renewal has the value of the key's newest whole record. A reader discards the
// records after the last cut of a stream, because they may never become durable.
//
//	record    'r' | entry (wire.AppendEntry) | value
//	damaged   'd' | entry
//	renewal   'n' | entry; only for a reader that asks for renewals
//	cut       'c' | length u32 | unsigned varints, in the order of the fields of Cut
//
// A list or a text in a cut starts with its length. Later releases may append fields to a cut.
package changes
