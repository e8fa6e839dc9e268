package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/hupe1980/rivven-cluster/node"
)

var errReplaced = fmt.Errorf("%w, and the object was replaced meanwhile", errBrokeOff)

// resume repeats a read whose answer breaks off, until it has failed several times in a row to get further.
// The client itself only repeats requests that fail before their answer begins.
func (s *store) resume(ctx context.Context, received func() int, readRest func(context.Context) error) error {
	most, failures := 0, 0
	for {
		err := s.do(ctx, readRest)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if received() > most {
			most, failures = received(), 0
			continue
		}
		failures++
		if failures == attempts || !errors.Is(err, errBrokeOff) {
			return err
		}
	}
}

func (s *store) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	d := &download{store: s, key: s.Prefix + name, offset: offset, end: offset + length}
	if err := s.resume(ctx, d.data.Len, d.readRest); err != nil {
		return nil, err
	}
	return d.data.Bytes(), nil
}

// download reads a range of an object, in as many requests as it takes.
type download struct {
	store       *store
	key         string
	offset, end int64

	data bytes.Buffer
	etag string // of the object that the data comes from
}

func (d *download) readRest(ctx context.Context) error {
	from := d.offset + int64(d.data.Len())
	var options minio.GetObjectOptions
	if err := options.SetRange(from, d.end-1); err != nil {
		return err
	}
	body, info, header, err := minio.Core{Client: d.store.client}.GetObject(ctx, d.store.Bucket, d.key, options)
	refusal := minio.ToErrorResponse(err)
	endsBefore := refusal.Code == "InvalidRange" || refusal.StatusCode == http.StatusRequestedRangeNotSatisfiable
	if err == nil {
		defer func() { _ = body.Close() }() // it was only read
	}
	switch {
	case err != nil && !endsBefore:
		return err
	case from > d.offset && (endsBefore || info.ETag != d.etag):
		d.data.Reset()
		return errReplaced
	case endsBefore:
		return nil
	}
	d.etag = info.ETag
	// Without a Content-Range, the body is the whole object. Its size is negative if it is unknown.
	first, end := int64(0), info.Size
	if text := header.Get("Content-Range"); text != "" {
		if _, err := fmt.Sscanf(text, "bytes %d-%d", &first, &end); err != nil || first > from {
			return fmt.Errorf("it answers a request for the bytes from %d with the range %.60q", from, text)
		}
		end++
	}
	return d.receive(body, from-first, min(end, d.end)-from)
}

// receive skips the first bytes of a body and keeps the rest. It fails if that is less than was announced.
func (d *download) receive(body io.Reader, skip, announced int64) error {
	d.data.Grow(int(max(announced, 0)) + bytes.MinRead)
	if _, err := io.Copy(io.Discard, io.LimitReader(body, skip)); err != nil {
		return err
	}
	missing := d.end - d.offset - int64(d.data.Len())
	n, err := d.data.ReadFrom(io.LimitReader(body, missing))
	switch {
	case n == missing:
		return nil
	case err == nil && n < announced:
		return errBrokeOff
	}
	return err
}

func (s *store) List(ctx context.Context, folder, after string) (objects []node.BucketObject, err error) {
	last := after // a page arrives whole or not at all, so nothing before this name is missing
	err = s.resume(ctx, func() int { return len(objects) }, func(ctx context.Context) error {
		options, from := minio.ListObjectsOptions{Prefix: s.Prefix + folder}, last
		if from != "" {
			options.StartAfter = options.Prefix + from
		}
		for o := range s.client.ListObjectsIter(ctx, s.Bucket, options) {
			if o.Err != nil {
				return o.Err
			}
			if name := strings.TrimPrefix(o.Key, options.Prefix); name > from {
				objects, last = append(objects, node.BucketObject{Name: name, Size: o.Size}), max(last, name)
			}
		}
		return ctx.Err() // a listing that it ends is incomplete
	})
	if errors.Is(err, fs.ErrNotExist) && len(objects) == 0 { // some stores say so of an empty folder
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(objects, func(a, b node.BucketObject) int { return strings.Compare(a.Name, b.Name) }) // folders come after the objects of a page
	return objects, nil
}
