package points

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// reserveFolder is a stored format. Nothing reads its objects.
const reserveFolder = "/reserve/"

// MinReserve is the size of the smallest object of a [Reserve].
const MinReserve = 32 << 10

// Reserve keeps room in a bucket for the snapshots and logs of groups. A bucket doesn't say how much room it has, so the
// reserve occupies some with objects, and deletes those when a write finds the bucket full. It belongs to one attempt.
type Reserve struct {
	Bucket        bucket.Bucket
	Series        string
	Ticket, Token uint64

	objects  []bucket.Object
	isListed bool
	written  int
}

// List finds the objects of earlier attempts, unless it has done so before.
func (r *Reserve) List(ctx context.Context) (err error) {
	if !r.isListed {
		r.objects, err = r.Bucket.List(ctx, r.Series+reserveFolder, "")
		r.isListed = err == nil
	}
	return err
}

// Bytes returns the size of the listed and the added objects.
func (r *Reserve) Bytes() (n int64) {
	for _, o := range r.objects {
		n += o.Size
	}
	return n
}

// Grow adds an object with about an eighth of a size. It is random, because some stores compress or deduplicate.
func (r *Reserve) Grow(ctx context.Context, wanted int64) error {
	name := objectName(r.Ticket, r.Token, r.written)
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], r.Token)
	binary.LittleEndian.PutUint64(seed[8:], uint64(r.written))
	data := make([]byte, min(max(wanted/8, MinReserve), objectBytes))
	_, _ = rand.NewChaCha8(seed).Read(data) // it never fails
	if err := r.Bucket.Put(ctx, r.Series+reserveFolder+name, data); err != nil {
		return err
	}
	r.written++
	r.objects = append(r.objects, bucket.Object{Name: name, Size: int64(len(data))})
	return nil
}

// Shrink deletes one object, and reports whether there was one.
func (r *Reserve) Shrink(ctx context.Context) (bool, error) {
	if err := r.List(ctx); err != nil || len(r.objects) == 0 {
		return false, err
	}
	if err := r.Bucket.Delete(ctx, []string{r.Series + reserveFolder + r.objects[0].Name}); err != nil {
		return false, err
	}
	r.objects = r.objects[1:]
	return true, nil
}

// StoredBytes returns the room that the chain takes in its bucket.
func (c *Chain) StoredBytes() (n int64) {
	(&Manifest{Chains: []*Chain{c}}).chainExtents(func(e Extent) { n += e.Length })
	return n
}
