package valuelog

import (
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/server/store/offheap"
	"github.com/distributedstorage/ds/internal/server/store/valuecache"
)

// warmup fills the value cache after Open, newest segment first, until memory is full. It reads whole
// segments into in-memory images in the background, which takes a fraction of a second per gigabyte. Reads
// are served from the images while their values are copied into the cache, a few between requests.
//
// Warm-up checks neither the keydir nor checksums, which would take longer than all the rest. The cache
// tolerates stale entries.
type warmup struct {
	before uint32      // generation of the segment read last
	images []*segment  // segments that have an image, in copy order
	size   int64       // bytes of all images, including those being read
	reader frameReader // reads images[0]; its file is nil until that starts
	task   backgroundTask
}

// warmupBatch is the number of values cached per step. A step takes under 0.1 ms, which concurrent requests
// do not notice.
const warmupBatch = 256

// imageBatchBytes is about how much of the log is read before the images are used.
const imageBatchBytes = 64 << 20

// warmupStep caches some more values, and reports whether work may remain.
func (s *Store) warmupStep() bool {
	r := &s.warmup
	r.task.finish(false)
	for r.size > s.cacheBudget() && len(r.images) > 0 { // keys need the memory
		s.dropImage(len(r.images) - 1)
	}
	if !r.task.busy {
		s.readImages()
	}
	if len(r.images) == 0 {
		return r.task.busy
	}
	if g := r.images[0]; s.log.segments[g.index] != g || !s.cacheFromImage(g) {
		s.dropImage(0)
	}
	return true
}

// cacheBudget returns the memory available to the cache and the images together, in bytes.
func (s *Store) cacheBudget() int64 { return min(s.quota.CacheBytes(), s.cache.Reserved()) }

// imageFits reports whether there is memory for twice a segment's image. An image's values are cached
// before the image is freed.
func (s *Store) imageFits(g *segment) bool {
	return s.cache.Size()+s.warmup.size+2*g.end <= s.cacheBudget()
}

// preloadTimeout is how long Open spends reading images. They load several times faster before the server
// handles requests.
const preloadTimeout = 4 * time.Second

// preloadImages reads images until preloadTimeout passes or memory is full.
func (s *Store) preloadImages() {
	for end := time.Now().Add(preloadTimeout); time.Now().Before(end) && s.readImages(); {
		s.warmup.task.finish(true)
	}
}

// readImages starts reading the next segments. It returns false if none is left or none fits.
func (s *Store) readImages() bool {
	r := &s.warmup
	var list []*segment
	for bytes := int64(0); bytes < imageBatchBytes; {
		g := s.latestBefore(r.before)
		if g == nil || !s.imageFits(g) {
			break
		}
		list, r.before = append(list, g), g.generation
		r.size, bytes = r.size+g.end, bytes+g.end
	}
	if len(list) == 0 {
		return false
	}
	r.task.start(func() func() {
		images := make([][]byte, len(list))
		for i, g := range list {
			images[i] = offheap.Reserve(g.end)
			// a later read of the value will report the error
			if _, err := g.file.ReadAt(images[i], 0); err != nil {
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
		r.reader = frameReader{}
	}
}

// cacheFromImage caches some values from the first image. It returns false if the image is exhausted or the
// cache is full.
func (s *Store) cacheFromImage(g *segment) bool {
	r := &s.warmup.reader
	if r.file == nil {
		*r = frameReader{file: g.file, generation: g.generation, size: int64(len(g.image)), window: g.image}
	}
	s.scanned, s.prefetchKeys = s.scanned[:0], s.prefetchKeys[:0]
	defer func() { clear(s.scanned) }() // the records point into the image
	more := true
	for more && len(s.scanned) < warmupBatch {
		var f frame
		if more = r.next(&f) == nil; more { // an error means the end of the segment, or corruption
			s.collectRecords(g, &f)
		}
	}
	s.cache.Prefetch(s.prefetchKeys)
	for _, v := range slices.Backward(s.scanned) {
		if len(v.value) <= valuecache.MaxValue && !s.cache.Has(v.hash) && !s.cache.Put(v.hash, v.value, false) {
			return false
		}
	}
	return more
}

// latestBefore returns the newest segment older than generation, or nil.
func (s *Store) latestBefore(generation uint32) (latest *segment) {
	for _, g := range s.log.segments {
		if g != nil && g.live > 0 && g.generation < generation && (latest == nil || g.generation > latest.generation) {
			latest = g
		}
	}
	return latest
}

// valueFromImage returns the bytes at a location from its segment's image, or nil if there is no image.
func (s *Store) valueFromImage(at keydir.Location, length int) []byte {
	from := int(at.Offset)
	if g := s.log.segments[at.Segment]; length > 0 && from+length <= len(g.image) {
		return g.image[from : from+length]
	}
	return nil
}

// prefetchImages prefetches the uncached values of the keys from the images.
func (s *Store) prefetchImages(keys []replica.PrefetchKey) {
	sum := byte(0)
	for _, k := range keys {
		if !k.Value || s.cache.Has(k.Hash) {
			continue
		}
		if at := s.keydir.ApproxLocation(k.DB, k.Hash); at.Segment != 0 {
			for _, b := range s.valueFromImage(at, 1) {
				sum += b
			}
		}
	}
	s.prefetchSink = sum
}
