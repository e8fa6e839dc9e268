package checkpoint

import (
	"slices"
	"sync"
)

// fileWipe is how far the garbage of a group's open file is removed, by the indexes of checkpoints.
type fileWipe struct {
	done  uint64
	begun uint64
	file  File // in which the wipe has begun; nil if none is in progress
}

// Wipe makes [Store.Tend] rewrite a group's file without the records that were deleted or replaced up to an
// index. It must be called again until it returns no reason to wait. [Store.AwaitUnlisted] then tells when
// the old files are gone.
func (s *Store) Wipe(name string, index uint64) (waits string, err error) {
	g, err := s.lock(name)
	if err != nil {
		return "", err
	}
	defer g.mu.Unlock()
	last, err := g.open()
	if err != nil || last == nil {
		return "", err
	}
	if last.Ref.Index < index {
		return "the state file waits for a checkpoint", nil
	}
	for w := &g.upkeep.wipe; w.done < index; w.done, w.file = w.begun, nil {
		begin := w.file != g.file
		if begin {
			w.begun, w.file = last.Ref.Index, g.file
		}
		if waits := g.file.Wipe(begin); waits != "" {
			return waits, nil
		}
	}
	// Even a pin that keeps no old file may be exported later, together with the entries after it.
	if slices.ContainsFunc(g.pins, func(p *pin) bool { return p.Ref.Index < index }) {
		return "a backup or a transfer is reading an earlier checkpoint", nil
	}
	return "", nil
}

// unlistedPasses is 2 because a pin that the first pass waits for may write a temporary file before it ends.
const unlistedPasses = 2

// An UnlistedWait is the progress of [Store.AwaitUnlisted]. Its zero value is the beginning.
type UnlistedWait struct {
	mu     sync.Mutex
	passes int // that have begun
	names  []string
}

// AwaitUnlisted returns how many of the files are left that belonged to no group's last commit at its first
// call. Pins, earlier versions and exports keep such files for a while. Once it returns 0, their removal is
// durable.
func (s *Store) AwaitUnlisted(w *UnlistedWait) (left int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		names, err := s.disk.Unlisted()
		if err != nil {
			return 0, err
		}
		if len(w.names) == 0 && w.passes < unlistedPasses {
			w.names = slices.Clone(names)
			w.passes++
		}
		w.names = slices.DeleteFunc(w.names, func(name string) bool {
			_, exists := slices.BinarySearch(names, name)
			return !exists
		})
		if len(w.names) > 0 || w.passes == unlistedPasses {
			return len(w.names), nil
		}
	}
}
