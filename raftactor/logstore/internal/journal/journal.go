package journal

import (
	"errors"
	"fmt"
)

// Errors of a journal.
var (
	// ErrDamaged: the content differs from what was written.
	ErrDamaged = errors.New("journal is damaged")
	// ErrMismatch: the journal and the database are not from the same directory, or not from the same time.
	ErrMismatch = errors.New("journal doesn't belong to this state of the database")
	// ErrOlderDatabase: the database was replaced by a copy from an earlier generation. It wraps ErrMismatch.
	ErrOlderDatabase = fmt.Errorf("%w: the database is an old copy", ErrMismatch)
	// ErrNewer: the journal was written by a newer version.
	ErrNewer = errors.New("journal has a newer format")
)

// Frame is what one Append wrote.
type Frame struct {
	Number uint64 // 1 for the first one of a generation
	Data   []byte
}

// Journal appends frames to a file. It is not safe for concurrent use.
type Journal struct {
	file       File
	size       int64 // of the file
	regionSize int64
	generation uint64

	region   int       // that is written
	at       int64     // where the next frame begins in it
	lastOf   [2]uint64 // number of the last frame in each region; 0: none
	endOf    [2]int64  // where that frame ends
	last     uint64
	released uint64
	buf      []byte
	wipe     wipe
}

// Open returns the journal in a file of the given size. Use Recover, then Begin, before the first Append.
func Open(file File, size int64) (*Journal, error) {
	region := (size - headerBytes) / 2 / headerBytes * headerBytes
	if region <= 0 {
		return nil, fmt.Errorf("%w: the file has %d bytes", ErrDamaged, size)
	}
	return &Journal{file: file, size: size, regionSize: region}, nil
}

// Begin starts a generation, which must be higher than all before it. previous is the one that the database has now. It keeps its frames until
// the first Append, so the database must begin the new generation, with everything that Recover returned, before that.
func (j *Journal) Begin(directory [16]byte, generation, previous uint64) error {
	if err := j.replaceZeros(); err != nil {
		return err
	}
	if err := j.file.WriteSync(header{directory, generation, previous, j.size}.encode(), 0); err != nil {
		return fmt.Errorf("write the header of the journal: %w", err)
	}
	j.generation, j.region, j.at, j.lastOf, j.last, j.released = generation, 0, 0, [2]uint64{}, 0, 0
	j.wipe = wipe{}
	return nil
}

// Last returns the number of the last frame.
func (j *Journal) Last() uint64 { return j.last }

// Used returns the bytes of the region that is written, and the size of a region.
func (j *Journal) Used() (used, size int64) { return j.at, j.regionSize }

// Release allows to overwrite the frames up to a number, because the database contains them durably.
func (j *Journal) Release(number uint64) { j.released = max(j.released, number) }

// CanHold reports whether a frame of so many bytes fits into an empty region.
func (j *Journal) CanHold(bytes int) bool { return FrameBytes(bytes) <= j.regionSize }

// HasRoom reports whether a frame of so many bytes can be appended now. If not, frames must be released first.
func (j *Journal) HasRoom(bytes int) bool {
	size := FrameBytes(bytes)
	return size <= j.regionSize-j.at || size <= j.regionSize && j.lastOf[1-j.region] <= j.released
}

// FrameBytes returns the space that a frame of so many bytes takes in the file.
func FrameBytes(bytes int) int64 { return int64(sectorsFor(bytes)) * sectorBytes }

// Append writes the concatenation of parts as one frame, and returns when it is durable. [Journal.HasRoom] must be true for its size, which must not be 0.
// After an error it is unknown whether the frame is durable, and the journal must not be used.
func (j *Journal) Append(parts ...[]byte) error {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	if size == 0 || !j.HasRoom(size) {
		return fmt.Errorf("no room in the journal for a frame of %d bytes", size)
	}
	region, at := j.region, j.at
	if FrameBytes(size) > j.regionSize-at {
		region, at = 1-region, 0
	}
	frame := j.encode(size, parts)
	if err := j.file.WriteSync(frame, headerBytes+int64(region)*j.regionSize+at); err != nil {
		return fmt.Errorf("write to the journal: %w", err)
	}
	j.last++
	j.region, j.at, j.lastOf[region] = region, at+int64(len(frame)), j.last
	j.endOf[region] = j.at
	return nil
}

// encode splits the data into sectors. The result is valid until the next call.
func (j *Journal) encode(size int, parts [][]byte) []byte {
	n := sectorsFor(size) * sectorBytes
	if cap(j.buf) < n {
		j.buf = alignedBuffer(n + n/4)
	}
	frame := j.buf[:n]
	at := sectorHead
	for _, p := range parts {
		for len(p) > 0 {
			if at%sectorBytes == 0 {
				at += sectorHead
			}
			c := copy(frame[at:at/sectorBytes*sectorBytes+sectorBytes], p)
			at, p = at+c, p[c:]
		}
	}
	clear(frame[at:])
	s := sector{left: uint32(size), generation: j.generation, number: j.last + 1}
	for b := frame; len(b) > 0; b = b[sectorBytes:] {
		s.seal(b)
		s.left -= min(s.left, sectorData)
	}
	return frame
}

// Close closes the file.
func (j *Journal) Close() error { return j.file.Close() }
