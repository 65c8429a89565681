package valuelog

import (
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/kv/prefetch"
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
	*volume
	before uint32      // generation of the segment read last
	images []*segment  // segments that have an image, in copy order
	size   int64       // bytes of all images, including those being read
	reader frameReader // reads images[0]; its file is nil until that starts
	scan   scanBuffer
	task   backgroundTask
}

// warmupBatch is the number of values cached per step. A step takes under 0.1 ms, which concurrent requests
// do not notice.
const warmupBatch = 256

// imageBatchBytes is about how much of the log is read before the images are used.
const imageBatchBytes = 64 << 20

// step caches some more values, and reports whether work may remain.
func (w *warmup) step() bool {
	w.task.finish(false)
	for w.size > w.cacheBudget() && len(w.images) > 0 { // keys need the memory
		w.dropImage(len(w.images) - 1)
	}
	if !w.task.busy {
		w.readImages()
	}
	if len(w.images) == 0 {
		return w.task.busy
	}
	if g := w.images[0]; w.log.segments[g.index] != g || !w.cacheFromImage(g) {
		w.dropImage(0)
	}
	return true
}

// cacheBudget returns the memory available to the cache and the images together, in bytes.
func (w *warmup) cacheBudget() int64 { return min(w.quota.CacheBytes(), w.cache.Reserved()) }

// imageFits reports whether there is memory for twice a segment's image. An image's values are cached
// before the image is freed.
func (w *warmup) imageFits(g *segment) bool {
	return w.cache.Size()+w.size+2*g.end <= w.cacheBudget()
}

// preloadTimeout is how long Open spends reading images. They load several times faster before the server
// handles requests.
const preloadTimeout = 4 * time.Second

// preloadImages reads images until preloadTimeout passes or memory is full.
func (w *warmup) preloadImages() {
	for end := time.Now().Add(preloadTimeout); time.Now().Before(end) && w.readImages(); {
		w.task.finish(true)
	}
}

// readImages starts reading the next segments. It returns false if none is left or none fits.
func (w *warmup) readImages() bool {
	var list []*segment
	for bytes := int64(0); bytes < imageBatchBytes; {
		g := w.latestBefore(w.before)
		if g == nil || !w.imageFits(g) {
			break
		}
		list, w.before = append(list, g), g.generation
		w.size, bytes = w.size+g.end, bytes+g.end
	}
	if len(list) == 0 {
		return false
	}
	w.task.start(func() func() {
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
				g.image, w.images = images[i], append(w.images, g)
			}
		}
	})
	return true
}

func (w *warmup) dropImage(i int) {
	g := w.images[i]
	w.images = slices.Delete(w.images, i, i+1)
	w.size -= g.end
	offheap.Release(g.image)
	if g.image = nil; i == 0 {
		w.reader = frameReader{}
	}
}

// cacheFromImage caches some values from the first image. It returns false if the image is exhausted or the
// cache is full.
func (w *warmup) cacheFromImage(g *segment) bool {
	r := &w.reader
	if r.file == nil {
		*r = frameReader{file: g.file, generation: g.generation, size: int64(len(g.image)), window: g.image}
	}
	defer w.scan.reset() // the records point into the image
	more := true
	for more && len(w.scan.records) < warmupBatch {
		var f frame
		if more = r.next(&f) == nil; more { // an error means the end of the segment, or corruption
			w.scan.collectRecords(g, &f)
		}
	}
	w.cache.Prefetch(w.scan.keys)
	for _, v := range slices.Backward(w.scan.records) {
		if len(v.value) <= valuecache.MaxValue && !w.cache.Has(v.hash) && !w.cache.Put(v.hash, v.value, false) {
			return false
		}
	}
	return more
}

// latestBefore returns the newest segment older than generation, or nil.
func (w *warmup) latestBefore(generation uint32) (latest *segment) {
	for _, g := range w.log.segments {
		if g != nil && g.live > 0 && g.generation < generation && (latest == nil || g.generation > latest.generation) {
			latest = g
		}
	}
	return latest
}

// valueFromImage returns the bytes at a location from its segment's image, or nil if there is no image.
func (w *warmup) valueFromImage(at keydir.Location, length int) []byte {
	from := int(at.Offset)
	if g := w.log.segments[at.Segment]; length > 0 && from+length <= len(g.image) {
		return g.image[from : from+length]
	}
	return nil
}

// prefetchImages prefetches the uncached values of the keys from the images.
func (w *warmup) prefetchImages(keys []replica.PrefetchKey) {
	for _, k := range keys {
		if !k.Value || w.cache.Has(k.Hash) {
			continue
		}
		if at := w.keydir.ApproxLocation(k.DB, k.Hash); at.Segment != 0 {
			prefetch.Bytes(w.valueFromImage(at, 1), 1)
		}
	}
}

// close waits for the background read, and frees the images.
func (w *warmup) close() {
	w.task.finish(true)
	for range len(w.images) {
		w.dropImage(0)
	}
}
