package node

import (
	"maps"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// memberTags returns the tags that other members see: those of the configuration, the version, the zone and the rack, the commands of the metadata
// that the node can apply, and the kinds that it runs, if there is room for all of them.
func memberTags(c Config, version string, kinds []ringactor.Kind) map[string]string {
	tags := make(map[string]string, len(c.Tags)+5)
	tags[membership.TagVersion] = version
	maps.Copy(tags, c.Tags)
	for tag, value := range map[string]string{membership.TagZone: c.Zone, membership.TagRack: c.Rack} {
		if value != "" {
			tags[tag] = value
		}
	}
	delete(tags, membership.TagNodeRole)
	if c.Role == config.RoleVoter || c.Role == config.RoleClient {
		tags[membership.TagNodeRole] = c.Role
	}
	tags[ringactor.TagFeatureLevel] = strconv.Itoa(metadata.FeatureLevel)
	maps.Copy(tags, ringactor.TopicTags(kinds))
	withKinds := maps.Clone(tags)
	maps.Copy(withKinds, ringactor.KindTags(kinds))
	if len(kinds) == 0 || swim.ValidateTags(withKinds) == nil {
		return withKinds
	}
	tags[ringactor.TagManyKinds] = "1"
	return tags
}

// checkTags returns ringactor.Config.CheckTags.
func checkTags(c Config, kinds []ringactor.Kind) func(map[string]string) error {
	if memberTags(c, BuildVersion().Version, kinds)[ringactor.TagManyKinds] == "" {
		return nil
	}
	return swim.ValidateTags
}

// isRuntimeTag reports whether only the node itself may change a tag. New ones start with actors.ReservedPrefix.
func isRuntimeTag(tag string) bool {
	switch tag {
	case membership.TagVersion, ringactor.TagFeatureLevel, ringactor.TagManyKinds, tagCrashes:
		return true
	}
	return strings.HasPrefix(tag, "kind.") || strings.HasPrefix(tag, actors.ReservedPrefix)
}
