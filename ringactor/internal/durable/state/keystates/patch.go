package keystates

import (
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// StateBytes returns the size of the state that the patch produces.
func (x *Patch) StateBytes() (size int64) {
	for _, p := range x.GetPieces() {
		size += int64(len(p.GetLiteral())) + int64(p.GetLength())
	}
	return size
}

// Apply returns the new state, which shares no memory with the old one. It fails with [stored.ErrDiverged] if the patch
// was made for another state. The error doesn't name the key, which is users' data.
func (x *Patch) Apply(old []byte) ([]byte, error) {
	if xxhash.Sum64(old) != x.GetOldHash() {
		return nil, fmt.Errorf("%w: a key's state of %d bytes is not the one that the leader has changed", stored.ErrDiverged, len(old))
	}
	for _, p := range x.GetPieces() {
		if end := int64(p.GetOffset()) + int64(p.GetLength()); end > int64(len(old)) {
			return nil, fmt.Errorf("%w: a key's state has %d bytes, and its change needs %d", stored.ErrDiverged, len(old), end)
		}
	}
	state := make([]byte, 0, x.StateBytes())
	for _, p := range x.GetPieces() {
		state = append(append(state, p.GetLiteral()...), old[p.GetOffset():][:p.GetLength()]...)
	}
	return state, nil
}
