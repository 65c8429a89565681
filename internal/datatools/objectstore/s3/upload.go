package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
)

const (
	maxParts      = 10_000 // the limit of S3
	parallelParts = 4
	maxConflicts  = 3 // that an upload outlasts
	abortTimeout  = 10 * time.Second
)

func (b *bucket) Create(ctx context.Context, name string, body objectstore.Body) error {
	var condition minio.PutObjectOptions
	condition.SetMatchETagExcept("*")
	err := b.upload(ctx, name, body, condition)
	if errors.Is(err, errNotImplemented) && b.encryption != nil {
		return fmt.Errorf("%w, or not --s3-sse: %w", objectstore.ErrNoConditionalWrites, err)
	} else if errors.Is(err, errNotImplemented) {
		return fmt.Errorf("%w: %w", objectstore.ErrNoConditionalWrites, err)
	}
	return err
}

func (b *bucket) Put(ctx context.Context, name string, body objectstore.Body) error {
	return b.upload(ctx, name, body, minio.PutObjectOptions{})
}

func (b *bucket) upload(ctx context.Context, name string, body objectstore.Body, condition minio.PutObjectOptions) error {
	if err := objectstore.CheckName(name); err != nil {
		return err
	}
	upload := b.uploadWhole
	if body.Size() > b.partBytes {
		upload = b.uploadInParts
	}
	for attempt := 0; ; attempt++ {
		if err := upload(ctx, name, body, condition); !errors.Is(err, errConflict) || attempt == maxConflicts {
			return err
		}
		backOff(ctx, attempt)
	}
}

// digest returns the checksums that the server verifies. Buckets with Object Lock require the first. The
// second is signed, and replaces the chunked signatures that not all servers support.
func digest(body objectstore.Body) (md5Base64, sha256Hex string, err error) {
	m, s := md5.New(), sha256.New()
	if _, err := io.CopyN(io.MultiWriter(m, s), newReader(body), body.Size()); err != nil {
		return "", "", fmt.Errorf("the data to upload can't be read: %w", err)
	}
	return base64.StdEncoding.EncodeToString(m.Sum(nil)), hex.EncodeToString(s.Sum(nil)), nil
}

// newReader gives each request its own position: the transport may still read for one that has failed.
func newReader(body objectstore.Body) io.Reader { return io.NewSectionReader(body, 0, body.Size()) }

func (b *bucket) uploadWhole(ctx context.Context, name string, body objectstore.Body, o minio.PutObjectOptions) error {
	md5Base64, sha256Hex, err := digest(body)
	if err != nil {
		return err
	}
	o.ServerSideEncryption, o.DisableContentSha256 = b.encryption, true
	return b.send(ctx, name, func() error {
		sent, err := b.client.PutObject(ctx, b.name, b.prefix+name, newReader(body), body.Size(), md5Base64, sha256Hex, o)
		return cmp.Or(err, checkStored(sent.ETag))
	})
}

// checkStored refuses a success without an ETag, which any web server could have sent.
func checkStored(etag string) error {
	if etag == "" {
		return errNotS3
	}
	return nil
}

// uploadInParts asks for encryption in its first request, and states the condition in its last.
func (b *bucket) uploadInParts(ctx context.Context, name string, body objectstore.Body, condition minio.PutObjectOptions) error {
	var id string
	err := b.send(ctx, name, func() (err error) {
		id, err = b.client.NewMultipartUpload(ctx, b.name, b.prefix+name, minio.PutObjectOptions{ServerSideEncryption: b.encryption})
		return err
	})
	if err != nil {
		return err
	}
	parts, err := b.sendParts(ctx, name, id, body)
	if err == nil {
		err = b.send(ctx, name, func() error {
			_, err := b.client.CompleteMultipartUpload(ctx, b.name, b.prefix+name, id, parts, condition)
			return err
		})
	}
	if err != nil { // the parts would take up space, unseen
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = b.client.AbortMultipartUpload(ctx, b.name, b.prefix+name, id)
	}
	return err
}

func (b *bucket) sendParts(ctx context.Context, name, id string, body objectstore.Body) ([]minio.CompletePart, error) {
	size := max(b.partBytes, body.Size()/maxParts+1)
	parts := make([]minio.CompletePart, (body.Size()+size-1)/size)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelParts)
	for i := range parts {
		group.Go(func() (err error) {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			offset, o := int64(i)*size, minio.PutObjectPartOptions{DisableContentSha256: true}
			part := io.NewSectionReader(body, offset, min(size, body.Size()-offset))
			if o.Md5Base64, o.Sha256Hex, err = digest(part); err != nil {
				return err
			}
			return b.send(ctx, name, func() error {
				sent, err := b.client.PutObjectPart(ctx, b.name, b.prefix+name, id, i+1, newReader(part), part.Size(), o)
				parts[i] = minio.CompletePart{PartNumber: i + 1, ETag: sent.ETag}
				return cmp.Or(err, checkStored(sent.ETag))
			})
		})
	}
	return parts, group.Wait()
}
