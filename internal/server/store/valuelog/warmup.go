package valuelog

import (
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/server/store/offheap"
	"github.com/distributedstorage/ds/internal/server/store/valuecache"
)

// warmup brings values into memory after an opening, the latest first, as many as there is room for. Whole
// segments are read beside the store, which takes a fraction of a second for a gigabyte. So reads need no
// disk any more, and there is time to copy the values from these images, a few between two requests.
//
// Neither the directory nor a checksum is asked whether a value is needed and right, which would take longer
// than all the rest: a copy need not be.
type warmup struct {
	before uint32     // generation of the segment whose image was read last
	images []*segment // that have one, in the order in which they are copied
	size   int64      // of the images, in bytes, with those that are being read
	reader reader     // of the first image; it has no file yet if that is to be begun
	errand backgroundTask
}

// recallAtOnce is how many values are copied at a time: less than a tenth of a millisecond, which nobody
// notices who asks for something meanwhile.
const recallAtOnce = 256

// imagesAtOnce is about how much of the log is read before its images are used, in bytes.
const imagesAtOnce = 64 << 20

// copyMore copies some more values, and tells whether there may be others.
func (s *Store) copyMore() bool {
	r := &s.warmup
	r.errand.finish(false)
	for r.size > s.mostValues() && len(r.images) > 0 { // keys need the memory
		s.dropImage(len(r.images) - 1)
	}
	if !r.errand.busy {
		s.readImages()
	}
	if len(r.images) == 0 {
		return r.errand.busy
	}
	if g := r.images[0]; s.log.segments[g.index] != g || !s.copyFrom(g) {
		s.dropImage(0)
	}
	return true
}

// mostValues is how much memory copies and images may take.
func (s *Store) mostValues() int64 { return min(s.room.Values(), s.cache.Reserved()) }

// holdsImage tells that there is memory for the image of a segment, and for as much again: the copies of the
// first image are made before that goes.
func (s *Store) holdsImage(g *segment) bool {
	return s.cache.Size()+s.warmup.size+2*g.end <= s.mostValues()
}

// recallFirst is for how long an opening waits for images. While nobody is served they are read several times
// as fast as later.
const recallFirst = 4 * time.Second

// recallSome reads images until the time is over, or the memory full.
func (s *Store) recallSome() {
	for end := time.Now().Add(recallFirst); time.Now().Before(end) && s.readImages(); {
		s.warmup.errand.finish(true)
	}
}

// readImages has the next segments read, and tells whether there are any, and memory for them.
func (s *Store) readImages() bool {
	r := &s.warmup
	var list []*segment
	for bytes := int64(0); bytes < imagesAtOnce; {
		g := s.latestBefore(r.before)
		if g == nil || !s.holdsImage(g) {
			break
		}
		list, r.before = append(list, g), g.generation
		r.size, bytes = r.size+g.end, bytes+g.end
	}
	if len(list) == 0 {
		return false
	}
	r.errand.start(func() func() {
		images := make([][]byte, len(list))
		for i, g := range list {
			images[i] = offheap.Reserve(g.end)
			if _, err := g.file.ReadAt(images[i], 0); err != nil { // whoever needs a value from there will be told
				offheap.Release(images[i])
				images[i] = nil
			}
		}
		return func() {
			for i, g := range list {
				g.image, r.images = images[i], append(r.images, g)
			}
		}
	})
	return true
}

func (s *Store) dropImage(i int) {
	r, g := &s.warmup, s.warmup.images[i]
	r.images = slices.Delete(r.images, i, i+1)
	r.size -= g.end
	offheap.Release(g.image)
	if g.image = nil; i == 0 {
		r.reader = reader{}
	}
}

// copyFrom copies some values of the first image; false if there are no others, or no room.
func (s *Store) copyFrom(g *segment) bool {
	r := &s.warmup.reader
	if r.file == nil {
		*r = reader{file: g.file, generation: g.generation, size: int64(len(g.image)), window: g.image}
	}
	s.found, s.touched = s.found[:0], s.touched[:0]
	defer clear(s.found)
	more := true
	for more && len(s.found) < recallAtOnce {
		var f frame
		if more = r.next(&f) == nil; more { // else it is the end, or the rest is damaged
			s.find(g, &f)
		}
	}
	s.cache.Touch(s.touched)
	for _, v := range slices.Backward(s.found) {
		if len(v.value) <= valuecache.Most && !s.cache.Has(v.hash) && !s.cache.Put(v.hash, v.value, false) {
			return false
		}
	}
	return more
}

// latestBefore gives the segment of the highest generation below this one; nil if there is none.
func (s *Store) latestBefore(generation uint32) (latest *segment) {
	for _, g := range s.log.segments {
		if g != nil && g.generation < generation && (latest == nil || g.generation > latest.generation) {
			latest = g
		}
	}
	return latest
}

// imageOf is what the image of a segment has in a place; nil if there is none.
func (s *Store) imageOf(at keydir.Place, length int) []byte {
	from := int(at.Offset)
	if g := s.log.segments[at.Segment]; length > 0 && from+length <= len(g.image) {
		return g.image[from : from+length]
	}
	return nil
}

// touchImages reads the memory of images that the next reads will need, for all keys at once.
func (s *Store) touchImages(keys []replica.Touched) {
	sum := byte(0)
	for _, k := range keys {
		if !k.Value || s.cache.Has(k.Hash) {
			continue
		}
		if at := s.keydir.Near(k.DB, k.Hash); at.Segment != 0 {
			for _, b := range s.imageOf(at, 1) {
				sum += b
			}
		}
	}
	s.seen = sum
}
