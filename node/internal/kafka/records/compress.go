package records

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
)

// MaxUnpackers is the number of batches that a node decompresses at once. That bounds the memory of the codecs themselves,
// which is outside the budget, and leaves processors for other clients.
const MaxUnpackers = 4

// ErrOverflow means that the records don't fit the buffer. The client sees it only if that was the largest buffer.
var ErrOverflow = errcode.Refuse(kerr.MessageTooLarge, "a batch may have %d MiB before compression", MaxLargeBytes>>20)

// Unpackers lends unpackers to the users in turn.
type Unpackers struct {
	turns *fairshare.Turns
	free  chan *Unpacker
}

// NewUnpackers returns a full pool.
func NewUnpackers() Unpackers {
	free := make(chan *Unpacker, MaxUnpackers)
	for range MaxUnpackers {
		free <- &Unpacker{}
	}
	return Unpackers{fairshare.NewTurns(MaxUnpackers), free}
}

// Take fails only if ctx ends before an unpacker is free.
func (us Unpackers) Take(ctx context.Context) (*Unpacker, error) {
	if err := us.turns.Take(ctx); err != nil {
		return nil, err
	}
	return <-us.free, nil
}

// Release gives an unpacker back.
func (us Unpackers) Release(u *Unpacker) {
	us.free <- u
	us.turns.Release()
}

// An Unpacker decompresses one batch at a time, and compresses it again if its topic wants another codec. It makes what it needs on first use.
type Unpacker struct {
	kafkabatch.Unpacker
	// scratch is a byte larger than an ordinary batch, so filling it shows that the batch is a large one.
	scratch []byte

	gzip *gzip.Writer
	lz4  *lz4.Writer
	zstd *zstd.Encoder
}

// Decompress decompresses into a buffer. Without one, the result is valid until the next call.
func (u *Unpacker) Decompress(codec kafkabatch.Codec, packed, buffer []byte) ([]byte, error) {
	if u.scratch == nil {
		u.scratch = make([]byte, MaxPlainBytes+1)
	}
	if buffer == nil {
		buffer = u.scratch
	}
	switch plain, err := u.Unpack(codec, packed, buffer); {
	case errors.Is(err, kafkabatch.ErrUnknownCodec):
		return nil, errcode.Refuse(kerr.UnsupportedCompressionType, "the compression %d is unknown", codec)
	case errors.Is(err, kafkabatch.ErrTooLarge):
		return nil, ErrOverflow
	case err != nil:
		return nil, errcode.Refuse(kerr.InvalidRecord, "the batch can't be decompressed: %v", err)
	default:
		return plain, nil
	}
}

// Compress compresses records in a form that every client reads.
func (u *Unpacker) Compress(codec kafkabatch.Codec, plain []byte) (_ []byte, err error) {
	var out bytes.Buffer
	var stream io.WriteCloser
	switch codec {
	case kafkabatch.Snappy:
		return xerial.Encode(nil, plain), nil
	case kafkabatch.Zstd:
		if u.zstd == nil {
			if u.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(MaxPlainBytes)); err != nil {
				return nil, err
			}
		}
		return u.zstd.EncodeAll(plain, nil), nil
	case kafkabatch.LZ4:
		if u.lz4 == nil {
			u.lz4 = lz4.NewWriter(nil)
			err = u.lz4.Apply(lz4.BlockSizeOption(lz4.Block64Kb))
		}
		u.lz4.Reset(&out)
		stream = u.lz4
	default:
		if u.gzip == nil {
			u.gzip = gzip.NewWriter(nil)
		}
		u.gzip.Reset(&out)
		stream = u.gzip
	}
	_, unwritten := stream.Write(plain)
	err = errors.Join(err, unwritten, stream.Close())
	return out.Bytes(), err
}

// CompressBatches takes batches without compression, and compresses each of them.
func (u *Unpacker) CompressBatches(codec kafkabatch.Codec, batches []byte) (packed []byte, err error) {
	for len(batches) > 0 {
		var raw kafkabatch.Batch
		var b kmsg.RecordBatch
		if raw, batches, err = kafkabatch.Cut(batches); err == nil {
			err = b.ReadFrom(raw)
		}
		if err == nil && b.Attributes&controlFlag == 0 { // some clients read control records only without compression
			b.Attributes |= int16(codec)
			b.Records, err = u.Compress(codec, b.Records)
		}
		if err != nil {
			return nil, err
		}
		sealed := SealBatch(&b)
		packed = append(packed, sealed...)
		buffers.Put(sealed)
	}
	return packed, nil
}
