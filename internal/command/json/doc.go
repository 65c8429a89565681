// Package json implements the data type of JSON documents: the JSON commands, and the type's row for the generic
// commands (data_type.go). Package jsondoc reads and edits the text, and format.go stores it in pieces.
//
// Rejected: an item for each value, or a binary format, which slow down the common whole reads and writes; JSONPath
// libraries, which lose the order of members and can't be suspended; secondary indexes, which would make every write
// a transaction on the index.
package json
