package archive

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// maxTrailerBytes bounds the function libraries.
const maxTrailerBytes = 256 << 20

// Point is the state of a store at a restore point. It is not safe for concurrent use, and only the key that
// was returned last is valid.
type Point struct {
	Mark
	// Shift is added to the expiry of every key and hash field.
	Shift time.Duration

	ctx     context.Context
	archive *Archive
	header  *header // of the last segment in the image, or nil
	first   int64   // the first one
	image   image
	// admit, unless nil, selects the records that segments add to the image. It may change them.
	admit     func(*record) (bool, error)
	cut       changes.Cut // without the libraries
	libraries [][]byte

	decoder *zstd.Decoder
	in      *bufio.Reader
	trees   *tree.Reader // nil until it is needed
	damaged map[recordName]bool
}

func (a *Archive) newPoint(ctx context.Context) *Point {
	// The options are valid.
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowBytes))
	return &Point{ctx: ctx, archive: a, image: image{ctx: ctx, dir: a.scratchDir}, decoder: decoder, in: bufio.NewReaderSize(nil, 64<<10)}
}

// Close frees the temporary files. It returns nil.
func (p *Point) Close() error {
	p.image.reset()
	p.decoder.Close()
	return nil
}

// String names the point in messages.
func (p *Point) String() string { return fmt.Sprintf("%s at %s", p.archive.store, p.Mark) }

// Base returns the first segment of the point's base.
func (p *Point) Base() int64 { return p.first }

// Walk visits every restore point in order, beginning with the last one up to since, or else the oldest. The
// point is valid until visit returns. Walk reads each segment once, and those of a later base twice.
func (a *Archive) Walk(ctx context.Context, since time.Time, visit func(*Point) error) error {
	start, err := a.findSince(ctx, since)
	if err != nil {
		return err
	}
	h, err := a.readHeader(ctx, start.Segment)
	if err != nil {
		return err
	}
	p := a.newPoint(ctx)
	defer p.Close()
	p.restart(h.Base.First)
	err = p.advance(a.newest.Segment, a.Progress, func(h *header) error {
		if !h.isPoint() || h.Segment < start.Segment {
			return nil
		} else if h.Base.First != p.first {
			p.restart(h.Base.First)
			if err := p.advance(h.Segment, nil, nil); err != nil {
				return err
			}
		}
		return visit(p)
	})
	if err == nil {
		_, err = a.Latest()
	}
	return err
}

// moveTo loads the state at a restore point. It continues from the current one if it can.
func (p *Point) moveTo(n int64) error {
	h, err := p.archive.readHeader(p.ctx, n)
	if err != nil {
		return err
	} else if !h.isPoint() {
		return fmt.Errorf("%w in segment %d", ErrNoPoint, n)
	}
	if p.first != h.Base.First || p.Segment > n {
		p.restart(h.Base.First)
	}
	return p.advance(n, p.archive.Progress, nil)
}

// restart empties the image, for a base that begins with a segment.
func (p *Point) restart(first int64) {
	p.image.reset()
	p.Mark, p.header, p.first, p.libraries = Mark{Segment: first - 1}, nil, first, nil
}

// advance adds the segments up to a number to the image. After each, it calls the functions that are not nil.
func (p *Point) advance(to int64, progress func(done, all int64), visit func(*header) error) error {
	from := p.Segment
	err := p.archive.visitSegments(p.ctx, from+1, to, func(d *download) error {
		if err := p.apply(d); err != nil {
			return nameDefect(d.Segment, err)
		}
		if progress != nil {
			progress(d.Segment-from, to-from)
		}
		if visit != nil {
			return visit(d.header)
		}
		return nil
	})
	if p.header != nil && p.header.Base.First >= p.archive.first {
		return suggestPoint(err, p.header.Point)
	}
	return err
}

func (p *Point) apply(d *download) error {
	if p.header != nil && !d.continues(p.header) {
		return fmt.Errorf("%w: it does not continue segment %d, so one of them is from another archive", ErrMisplaced, p.Segment)
	}
	t, err := p.readBody(d)
	if err := d.verifyBody(); err != nil {
		return err
	}
	if err != nil {
		return err
	}
	p.Mark, p.header, p.trees, p.damaged = d.Mark, d.header, nil, nil
	p.cut = changes.Cut{Time: d.Clock, WallOffset: d.WallOffset}
	for db, flushed := range t.Flushed {
		p.cut.Databases = append(p.cut.Databases, changes.Database{Flushed: flushed, Visible: t.Visible[db]})
	}
	if t.HasLibraries {
		p.libraries = append([][]byte{}, t.Libraries...) // not nil, even if there are none
	}
	return nil
}

func (p *Point) readBody(d *download) (t trailer, err error) {
	if err := p.decoder.Reset(d.body); err != nil {
		return t, err
	}
	p.in.Reset(p.decoder)
	err = p.addRecords()
	if errors.Is(err, errChecksum) || err == io.EOF || err == io.ErrUnexpectedEOF {
		return t, fmt.Errorf("%w: %v", ErrDamaged, err)
	} else if err != nil {
		return t, err
	}
	err = json.NewDecoder(io.LimitReader(p.in, maxTrailerBytes)).Decode(&t)
	if err != nil || len(t.Flushed) != len(t.Visible) {
		return t, errMalformed
	}
	return t, nil
}

func (p *Point) addRecord(r *record) error {
	if known, err := p.image.hasIntactCopy(r); known || err != nil {
		return err
	}
	if p.admit == nil {
		return p.image.add(r)
	}
	admitted, err := p.admit(r)
	if err != nil {
		return err
	}
	if !admitted {
		return r.skipValue()
	}
	return p.image.add(r)
}

// addRecords reads a body up to its trailer.
func (p *Point) addRecords() error {
	var r record
	for {
		if tag, err := p.in.ReadByte(); err != nil {
			return fmt.Errorf("%w: %v", errMalformed, err)
		} else if tag == tagCut {
			return nil
		}
		_ = p.in.UnreadByte()
		if err := r.readHead(p.in); err != nil {
			return err
		} else if err := r.readValue(p.in); err != nil {
			return err
		} else if err := p.addRecord(&r); err != nil {
			return err
		}
	}
}
