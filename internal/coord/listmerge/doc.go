// Package listmerge owns the merging of listings.
//
// Several copies list the same partition, each page by page and in the same order. Their pages
// become one list, in which each key comes once. With it come the versions that the copies have.
package listmerge
