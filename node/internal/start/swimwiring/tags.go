package swimwiring

import (
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
)

// tagWeight is ringactor.TagWeight.
const tagWeight = "weight"

// MergeTags returns swimactor.Config.MergeTags. An app replaces its own tags, and the zone, rack and weight if it gives
// them. The runtime's tags are ignored rather than refused, so that an app may send back all tags that it has read.
func MergeTags(ofRuntime func(tag string) bool) func(current, given map[string]string) map[string]string {
	return func(current, given map[string]string) map[string]string {
		change := nodeview.ReplaceTags{Tags: given, Owns: func(tag string) bool {
			if tag == membership.TagZone || tag == membership.TagRack || tag == tagWeight {
				_, isGiven := given[tag]
				return isGiven
			}
			return !ofRuntime(tag)
		}}
		return change.Apply(current)
	}
}
