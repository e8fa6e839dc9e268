// Package packing compresses backups with Zstandard and encrypts them with age, in this order. It adds
// no format of its own, so the programs age and zstd read what it writes.
package packing

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// The beginnings of the two formats.
const (
	ageMagic  = "age-encryption.org/"
	zstdMagic = "\x28\xb5\x2f\xfd"
)

const (
	// MaxPlain is the most bytes that Pack takes and Unpack returns.
	MaxPlain      = 256 << 20
	maxRecipients = 16
	windowBytes   = 1 << 20
)

// The errors of data that is encrypted.
var (
	ErrNoKey    = errors.New("the backup is encrypted: give the file with its private key as --identity")
	ErrWrongKey = errors.New("wrong key: the backup was encrypted for none of the given private keys")
)

// Nothing here starts a goroutine or waits for another caller, so simulations can use it.
var (
	encoderOptions = []zstd.EOption{zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes), zstd.WithZeroFrames(true)}
	decoderOptions = []zstd.DOption{zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(MaxPlain)}

	encoders = sync.Pool{New: func() any { return must(zstd.NewWriter(nil, encoderOptions...)) }}
	decoders = sync.Pool{New: func() any { return must(zstd.NewReader(nil, decoderOptions...)) }}
)

func must[T any](made T, err error) T {
	if err != nil {
		panic(fmt.Sprintf("packing: zstd refuses its options: %v", err))
	}
	return made
}

// Recipients are public keys. With none, nothing is encrypted.
type Recipients []age.Recipient

// ParseRecipients reads public keys. Its errors quote none, because one may be a private key.
func ParseRecipients(texts []string) (Recipients, error) {
	if len(texts) > maxRecipients {
		return nil, fmt.Errorf("there are %d keys, at most %d are allowed", len(texts), maxRecipients)
	}
	var all Recipients
	for i, text := range texts {
		parsed, err := age.ParseRecipients(strings.NewReader(text))
		switch {
		case strings.Contains(strings.ToUpper(text), privatePrefix):
			return nil, fmt.Errorf("key %d is a private key: keep that elsewhere, and give its public key, which begins with age1", i+1)
		case err != nil || len(parsed) != 1 || strings.ContainsAny(text, " \r\n"):
			return nil, fmt.Errorf("key %d is no public key of age: \"rivven-node backup keygen\" makes one", i+1)
		case strings.HasPrefix(text, "age1pq1") != strings.HasPrefix(texts[0], "age1pq1"):
			return nil, errors.New("post-quantum keys can't be mixed with others")
		}
		all = append(all, parsed[0])
	}
	return all, nil
}

// Pack appends data to dst, compressed and encrypted.
func (r Recipients) Pack(dst, plain []byte) ([]byte, error) {
	if len(plain) > MaxPlain {
		return nil, fmt.Errorf("%d bytes can't be packed at once, at most %d", len(plain), MaxPlain)
	}
	encoder, _ := encoders.Get().(*zstd.Encoder)
	defer encoders.Put(encoder)
	if len(r) == 0 {
		return encoder.EncodeAll(plain, dst), nil
	}
	out := bytes.NewBuffer(dst)
	w, err := age.Encrypt(out, r...)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(encoder.EncodeAll(plain, make([]byte, 0, encoder.MaxEncodedSize(len(plain)))))
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

// Writer returns a writer that packs a stream. Its Close writes the rest, and doesn't close w.
func (r Recipients) Writer(w io.Writer, compress bool) (io.WriteCloser, error) {
	out := &stream{Writer: w}
	if len(r) > 0 {
		encrypted, err := age.Encrypt(w, r...)
		if err != nil {
			return nil, err
		}
		out.Writer, out.inner = encrypted, encrypted
	}
	if compress {
		compressed := must(zstd.NewWriter(out.Writer, encoderOptions...))
		out.Writer, out.outer = compressed, compressed
	}
	return out, nil
}

type stream struct {
	io.Writer
	outer, inner io.Closer // each may be nil
}

func (s *stream) Close() (err error) {
	for _, layer := range []io.Closer{s.outer, s.inner} {
		if layer != nil && err == nil {
			err = layer.Close()
		}
	}
	return err
}

// Keys are private keys.
type Keys []age.Identity

func (k Keys) decrypt(r io.Reader) (io.Reader, error) {
	if len(k) == 0 {
		return nil, ErrNoKey
	}
	plain, err := age.Decrypt(r, k...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, ErrWrongKey
	}
	return plain, err
}

// Unpack is the inverse of [Recipients.Pack].
func (k Keys) Unpack(packed []byte) ([]byte, error) {
	if bytes.HasPrefix(packed, []byte(ageMagic)) {
		r, err := k.decrypt(bytes.NewReader(packed))
		if err != nil {
			return nil, err
		}
		compressed := bytes.NewBuffer(make([]byte, 0, len(packed)+bytes.MinRead))
		if _, err := compressed.ReadFrom(r); err != nil {
			return nil, err
		}
		packed = compressed.Bytes()
	}
	decoder, _ := decoders.Get().(*zstd.Decoder)
	defer decoders.Put(decoder)
	return decoder.DecodeAll(packed, nil)
}

// Reader undoes what [Recipients.Writer] has done to a stream, if anything.
func (k Keys) Reader(r io.Reader) (io.Reader, error) {
	in := bufio.NewReader(r)
	if start, _ := in.Peek(len(ageMagic)); string(start) == ageMagic { // the next read repeats an error
		plain, err := k.decrypt(in)
		if err != nil {
			return nil, err
		}
		in = bufio.NewReader(plain)
	}
	if start, _ := in.Peek(len(zstdMagic)); string(start) == zstdMagic {
		return zstd.NewReader(in, decoderOptions...)
	}
	return in, nil
}
