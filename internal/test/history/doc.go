// Package history owns the record of what clients asked, with the answers that they got.
package history
