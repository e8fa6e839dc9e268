package journal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"unsafe"
)

// File is what the journal needs of a file. WriteSync returns when the data is durable. Offsets and sizes are multiples of 512 bytes.
type File interface {
	io.ReaderAt
	io.Closer
	WriteSync(data []byte, at int64) error
}

// osFile writes past the page cache if the file system can do that: then a write needs no separate sync.
type osFile struct {
	*os.File
	direct directFile // nil: not supported
}

// directFile is the same file, opened for writes past the page cache that are durable when they end.
type directFile interface {
	io.WriterAt
	io.Closer
}

// A journal contains the commands of users, so only its owner may read it.
const (
	fileMode      = 0o600
	othersMayRead = 0o044
)

// OpenFile opens the file of a journal for [Open], and takes away the rights of other users.
func OpenFile(path string) (File, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0) //nolint:gosec // the path is the owner's
	if err != nil {
		return nil, err
	}
	// Older releases have left the journal readable by all. Some file systems have no modes, and refuse this.
	if info, err := f.Stat(); err == nil && info.Mode().Perm()&othersMayRead != 0 {
		_ = f.Chmod(fileMode)
	}
	return &osFile{File: f, direct: openDirect(path)}, nil
}

func (f *osFile) WriteSync(data []byte, at int64) error {
	if f.direct != nil {
		_, err := f.direct.WriteAt(data, at)
		if !isUnaligned(err) {
			return err
		}
		// The disk has sectors of more than 512 bytes. Nothing was written.
		_ = f.direct.Close()
		f.direct = nil
	}
	if _, err := f.WriteAt(data, at); err != nil {
		return err
	}
	// The size never changes, so the data is all there is to sync.
	return syncData(f.File)
}

func (f *osFile) Close() error {
	if f.direct == nil {
		return f.File.Close()
	}
	return errors.Join(f.direct.Close(), f.File.Close())
}

// alignedBuffer returns a buffer that can be written past the page cache.
func alignedBuffer(size int) []byte {
	b := make([]byte, size+headerBytes)
	skip := -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % headerBytes
	return b[skip : int(skip)+size : int(skip)+size]
}

// CreateFile replaces a file by an empty journal for about size bytes of frames, and syncs it. The owner makes the name durable. If it fails,
// for example because the disk is full, the file is removed.
func CreateFile(path string, size int64) (err error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, fileMode) //nolint:gosec // the path is the owner's
	if err != nil {
		return err
	}
	defer func() {
		if err = errors.Join(err, f.Close()); err != nil {
			_ = os.Remove(path)
			err = fmt.Errorf("create the journal %s: %w", path, err)
		}
	}()
	// The sectors are written, and not only reserved: otherwise the first write of each block would change file system metadata.
	blanks := make([]byte, blankChunk)
	fillBlank(blanks)
	for left := headerBytes + 2*regionBytes(size); left > 0; {
		n, err := f.Write(blanks[:min(int64(len(blanks)), left)])
		if err != nil {
			return err
		}
		left -= int64(n)
	}
	return f.Sync()
}

// regionBytes returns the size of a region of a journal for size bytes.
func regionBytes(size int64) int64 { return max(size/2/headerBytes, 1) * headerBytes }
