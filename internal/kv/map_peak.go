package kv

import "maps"

// MapPeak is the most entries that a map has had. A Go map keeps their memory, which no budget counts any longer.
type MapPeak int

// A map is rebuilt once it has 1/sparseShare of a peak of at least minRebuiltPeak entries.
const minRebuiltPeak, sparseShare = 8192, 4

// DeleteEntry deletes a key, and replaces a map that has become sparse with a copy.
func DeleteEntry[K comparable, V any](m *map[K]V, peak *MapPeak, key K) {
	*peak = max(*peak, MapPeak(len(*m)))
	delete(*m, key)
	if left := MapPeak(len(*m)); *peak >= minRebuiltPeak && left <= *peak/sparseShare {
		dense := make(map[K]V, left)
		maps.Copy(dense, *m)
		*m, *peak = dense, left
		if left > minRebuiltPeak/sparseShare { // this copy must not stay either
			*peak = max(left, minRebuiltPeak)
		}
	}
}
