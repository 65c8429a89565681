// Package size owns how numbers of bytes are written.
package size
