package journal

import (
	"fmt"
)

// Recover returns the frames that a database doesn't contain, in order. generation and contained are what the database stores: its generation, and the
// number of the last frame that it contains. It fails if acknowledged frames are missing.
func (j *Journal) Recover(directory [16]byte, generation, contained uint64) ([]Frame, error) {
	h, err := j.checkHeader(directory, generation)
	if err != nil {
		return nil, err
	}
	if h.size != 0 { // the regions stay where they are if the file has grown
		j.size, j.regionSize = h.size, regionBytes(h.size-headerBytes)
	}
	last, highest := contained, uint64(0)
	found := make(map[uint64][]byte)
	newest := uint64(0)
	for region := range 2 {
		b := make([]byte, j.regionSize)
		if _, err := j.file.ReadAt(b, headerBytes+int64(region)*j.regionSize); err != nil {
			return nil, fmt.Errorf("%w: region %d: %w", ErrDamaged, region, err)
		}
		// The frames of a generation are written after the database has begun it.
		if h.generation > generation && highestNumber(b, h.generation) > 0 {
			return nil, fmt.Errorf("%w: it is of generation %d, and the journal has frames of %d", ErrOlderDatabase, generation, h.generation)
		}
		frames, err := readRegion(b, generation, h.size == 0)
		if err != nil {
			return nil, fmt.Errorf("%w: region %d: %w", ErrDamaged, region, err)
		}
		for _, f := range frames {
			newest = max(newest, f.Number)
			if f.Number > contained {
				found[f.Number] = f.Data
			}
		}
		highest = max(highest, highestNumber(b, generation))
	}
	if newest < contained {
		return nil, fmt.Errorf("%w: the database contains frame %d, and the journal ends with frame %d", ErrMismatch, contained, newest)
	}
	frames := make([]Frame, 0, len(found))
	for data, ok := found[last+1]; ok; data, ok = found[last+1] {
		last++
		frames = append(frames, Frame{Number: last, Data: data})
	}
	// The next frame may be torn. A later one exists only if the next one was synced.
	if highest > last+1 || len(frames) < len(found) {
		return nil, fmt.Errorf("%w: frame %d is missing, the last one is %d", ErrDamaged, last+1, highest)
	}
	return frames, nil
}

func (j *Journal) checkHeader(directory [16]byte, generation uint64) (h header, err error) {
	b := make([]byte, sectorBytes)
	if _, err := j.file.ReadAt(b, 0); err != nil {
		return h, fmt.Errorf("%w: header: %w", ErrDamaged, err)
	}
	h, version, valid := decodeHeader(b)
	switch {
	case !valid:
		return h, fmt.Errorf("%w: the header has a wrong checksum", ErrDamaged)
	case version > formatVersion:
		return h, fmt.Errorf("%w: format %d, this version reads up to %d", ErrNewer, version, formatVersion)
	case h.directory != directory:
		return h, fmt.Errorf("%w: it belongs to directory %x, the database to %x", ErrMismatch, h.directory, directory)
	case h.size != 0 && (h.size > j.size || h.size < 3*headerBytes):
		return h, fmt.Errorf("%w: the file has %d bytes, and was written with %d", ErrDamaged, j.size, h.size)
	case h.size == 0 && j.size != headerBytes+2*j.regionSize:
		return h, fmt.Errorf("%w: the file has %d bytes, which is not the size of a journal", ErrDamaged, j.size)
	case h.previous > generation:
		return h, fmt.Errorf("%w: it is of generation %d, and the journal of %d", ErrOlderDatabase, generation, h.generation)
	case h.generation != generation && h.previous != generation:
		return h, fmt.Errorf("%w: it is of generation %d, after %d, and the database of %d", ErrMismatch, h.generation, h.previous, generation)
	}
	return h, nil
}

// readRegion returns the consecutive frames at the start of a region. The first frame that is torn, or older than the one before it, ends them.
func readRegion(b []byte, generation uint64, zeros bool) ([]Frame, error) {
	var frames []Frame
	for at := 0; at < len(b); {
		first, ok := readSector(b[at:], zeros)
		if !ok {
			return nil, fmt.Errorf("sector %d has a wrong checksum", at/sectorBytes)
		}
		if first.generation != generation || len(frames) > 0 && first.number != frames[len(frames)-1].Number+1 {
			break
		}
		data, err := readFrame(b[at:], first, zeros)
		if err != nil {
			return nil, fmt.Errorf("frame %d at sector %d: %w", first.number, at/sectorBytes, err)
		}
		if data == nil {
			break
		}
		frames = append(frames, Frame{Number: first.number, Data: data})
		at += sectorsFor(len(data)) * sectorBytes
	}
	return frames, nil
}

// readFrame returns the data of a frame, and nil if some of its sectors were not written.
func readFrame(b []byte, next sector, zeros bool) ([]byte, error) {
	size := int(next.left)
	if sectorsFor(size)*sectorBytes > len(b) {
		return nil, fmt.Errorf("%d bytes don't fit into the region", size)
	}
	data, torn := make([]byte, 0, size), false
	for i := 0; len(data) < size; i++ {
		sectorAt := b[i*sectorBytes:]
		got, ok := readSector(sectorAt, zeros)
		if !ok {
			return nil, fmt.Errorf("sector %d of it has a wrong checksum", i)
		}
		torn = torn || got != next
		data = append(data, sectorAt[sectorHead:sectorHead+min(int(next.left), sectorData)]...)
		next.left -= min(next.left, sectorData)
	}
	if torn {
		return nil, nil
	}
	return data, nil
}

// highestNumber returns the highest number of a frame of which any sector exists.
func highestNumber(b []byte, generation uint64) (highest uint64) {
	for ; len(b) > 0; b = b[sectorBytes:] {
		if s, ok := readSector(b, false); ok && s.generation == generation {
			highest = max(highest, s.number)
		}
	}
	return highest
}
