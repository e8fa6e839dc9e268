package journal

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Count returns how many steps have the given name and hash of their input.
func (h *History) Count(name string, input uint32) (count int) {
	for i := range h.AllSteps {
		if h.AllSteps[i].Input == input && h.AllSteps[i].Name == name {
			count++
		}
	}
	return count
}

// Token identifies the work of a step. It is derived and not drawn, so a step that is taken once more after a restore
// or a repair gets the same token, even under another number. Ids that are in use depend on how it is computed.
func (h *History) Token(s stored.Step) [sha256.Size]byte {
	start := h.Started.UnixMilli()
	return sha256.Sum256(fmt.Appendf(nil, "%s %q %d %d %d %s %q %d %d",
		h.Workflow, h.ID, cmp.Or(h.Seed, start), h.Generation-start, s.Twins, s.Name, s.Key, s.Input, s.Refusals))
}

// ActivityID returns the id of a step's activity, in the form of a random UUID. It returns "" if the runtime is to
// choose the id.
func (h *History) ActivityID(s stored.Step) string {
	if s.ID != "" || s.Input == 0 {
		return s.ID
	}
	b := h.Token(s)
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

// OriginOf returns the number by which a child recognizes the step that has started it.
func (h *History) OriginOf(child stored.Step) int64 {
	token := h.Token(child)
	return stored.SeedFrom(binary.BigEndian.Uint64(token[:]))
}
