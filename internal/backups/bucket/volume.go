package bucket

import (
	"context"
	"errors"
	"io/fs"
)

// A Volume is a [Bucket] that looks empty while it is unmounted. That can begin and end between any two requests, so
// one request proves nothing about another.
type Volume interface {
	// Pin calls use with a bucket that stays what the volume is now, mounted or not. It is valid until use returns.
	Pin(use func(Bucket) error) error
}

// Pin is [Volume.Pin] for any bucket.
func Pin(b Bucket, use func(Bucket) error) error {
	if v, ok := b.(Volume); ok {
		return v.Pin(use)
	}
	return use(b)
}

// Pin implements [Volume].
func (w wrapped) Pin(use func(Bucket) error) error {
	return Pin(w.bucket, func(pinned Bucket) error { return use(wrapped{pinned, w.do}) })
}

// A Witness fails unless a bucket has something that an unmounted one lacks. Its error must not wrap [fs.ErrNotExist].
type Witness func(context.Context, Bucket) error

// Witnessed returns a bucket that never looks empty because it is unmounted. It pins b and asks the witness for each
// request, except for a read that finds its object.
func Witnessed(b Bucket, w Witness) Bucket { return witnessed{b, w} }

type witnessed struct {
	bucket  Bucket
	witness Witness
}

func (w witnessed) do(ctx context.Context, request func(Bucket) error) error {
	return Pin(w.bucket, func(pinned Bucket) error {
		if err := w.witness(ctx, pinned); err != nil {
			return err
		}
		return request(pinned)
	})
}

func (w witnessed) Put(ctx context.Context, name string, data []byte) error {
	return w.do(ctx, func(b Bucket) error { return b.Put(ctx, name, data) })
}

func (w witnessed) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := w.bucket.Get(ctx, name, offset, length)
	if errors.Is(err, fs.ErrNotExist) {
		err = w.do(ctx, func(b Bucket) (err error) {
			data, err = b.Get(ctx, name, offset, length)
			return err
		})
	}
	return data, err
}

func (w witnessed) List(ctx context.Context, folder, after string) (objects []Object, err error) {
	err = w.do(ctx, func(b Bucket) (err error) {
		objects, err = b.List(ctx, folder, after)
		return err
	})
	return objects, err
}

func (w witnessed) Delete(ctx context.Context, names []string) error {
	return w.do(ctx, func(b Bucket) error { return b.Delete(ctx, names) })
}
