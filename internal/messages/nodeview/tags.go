package nodeview

import (
	"maps"
	"slices"
)

// ReplaceTags tells the membership actor to replace the tags that the sender owns. All others stay as they are, so a
// sender whose view is behind doesn't undo somebody else's change. Unlike membership.UpdateTags, it can change the
// node's own tags. There is no answer. Local message.
type ReplaceTags struct {
	// Owns is a pure function that selects tags by their names.
	Owns func(tag string) bool
	// Tags contains the new values. Those that the sender doesn't own are ignored.
	Tags map[string]string
}

// Apply returns the tags after the change, in a new map.
func (r *ReplaceTags) Apply(current map[string]string) map[string]string {
	next := map[string]string{}
	for _, tag := range slices.Sorted(maps.Keys(current)) {
		if !r.Owns(tag) {
			next[tag] = current[tag]
		}
	}
	for _, tag := range slices.Sorted(maps.Keys(r.Tags)) {
		if r.Owns(tag) {
			next[tag] = r.Tags[tag]
		}
	}
	return next
}
