package peers

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	digestsKept    = 128                    // of the entries that were applied last
	digestInterval = 500 * time.Millisecond // between two digests to one replica
)

// Digests compares the state of this replica with that of the others. Replicas that have applied the same entries have the same state. A difference means that
// a disk, the state machine or the log of one of them is wrong. The zero value knows nothing.
type Digests struct {
	recent      [digestsKept]indexDigest // by index modulo digestsKept
	last        uint64                   // the highest index with a digest
	sent        map[uint64]sentDigest    // by receiver
	differences map[uint64]difference    // by replica
}

type indexDigest struct{ index, digest uint64 }

type sentDigest struct {
	at    time.Duration
	index uint64
}

// difference is the first index at which another replica had a different state.
type difference struct{ index, node uint64 }

// Note notes the digest of this replica's state at an index, 0 if it is unknown.
func (d *Digests) Note(index, digest uint64) {
	if digest != 0 {
		d.recent[index%digestsKept] = indexDigest{index, digest}
		d.last = index
	}
}

// Due returns the digest to send to a replica now, if there is one.
func (d *Digests) Due(to uint64, now time.Duration) (index, digest uint64, ok bool) {
	sent := d.sent[to]
	if d.last == sent.index || sent.at != 0 && now-sent.at < digestInterval {
		return 0, 0, false
	}
	if d.sent == nil {
		d.sent = make(map[uint64]sentDigest)
	}
	d.sent[to] = sentDigest{now, d.last}
	return d.last, d.recent[d.last%digestsKept].digest, true
}

// Compare compares the digest of a replica with the own one at the same index, if that is known. It reports whether they differ, and whether it is the first
// difference from that replica.
func (d *Digests) Compare(replica, node, index, digest uint64) (differs, first bool) {
	own := d.recent[index%digestsKept]
	if index == 0 || own.index != index || own.digest == digest {
		return false, false
	}
	if _, known := d.differences[replica]; known {
		return true, false
	}
	if d.differences == nil {
		d.differences = make(map[uint64]difference)
	}
	d.differences[replica] = difference{index, node}
	return true, true
}

// Problems describes the differences from members of the group.
func (d *Digests) Problems(member func(replica uint64) bool) []string {
	var out []string
	for _, id := range slices.Sorted(maps.Keys(d.differences)) {
		if member(id) {
			out = append(out, fmt.Sprintf("its state differs from that of replica %d on node %d, found at index %d: "+
				"let the one that differs from the others rejoin with an empty data directory", id, d.differences[id].node, d.differences[id].index))
		}
	}
	return out
}
