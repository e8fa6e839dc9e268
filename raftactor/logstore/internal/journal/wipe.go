package journal

import "fmt"

// wipeBytes is the most that one step of a wipe writes.
const wipeBytes = 1 << 20

// wipe makes the sectors of old frames blank, while new frames are appended.
//
// Recovery reads a region from its start, and has to find the newest frame. So a wipe removes all frames of
// a region or none, and only once a later frame exists in the other region.
type wipe struct {
	through uint64 // the last frame that goes
	turned  bool   // that frame is the last one of its region
	at      int64  // from the start of the first region
}

// BeginWipe makes [Journal.StepWipe] remove all frames so far, including the frames of earlier generations.
func (j *Journal) BeginWipe() { j.wipe = wipe{through: j.last} }

// StepWipe writes at most 1 MiB, and reports whether the wipe is done, or blocked until further frames are released.
// It may append filler as a frame, which must mean nothing to the owner. Errors are the same as for [Journal.Append].
func (j *Journal) StepWipe(filler ...[]byte) (done, blocked bool, err error) {
	w := &j.wipe
	switch {
	case j.released < w.through:
		return false, true, nil
	case !w.turned:
		if j.lastOf[1-j.region] < max(w.through, 1) {
			j.at = j.regionSize
			err = j.Append(filler...)
		}
		w.through, w.turned = j.lastOf[1-j.region], true
		return false, false, err
	case w.at < 2*j.regionSize:
		return false, false, j.blankNext()
	}
	return true, false, nil
}

// blankNext skips the frames that were appended after the wiped ones.
func (j *Journal) blankNext() error {
	w := &j.wipe
	region := w.at / j.regionSize
	start := region * j.regionSize
	if j.lastOf[region] > w.through {
		w.at = max(w.at, start+j.endOf[region])
	}
	size := min(wipeBytes, start+j.regionSize-w.at)
	if size == 0 {
		return nil
	}
	blanks := alignedBuffer(int(size))
	fillBlank(blanks)
	if err := j.file.WriteSync(blanks, headerBytes+w.at); err != nil {
		return fmt.Errorf("wipe the journal: %w", err)
	}
	w.at += size
	return nil
}
