package manager

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Kind is a kind that this node runs. ringactor.Kind describes the fields.
type Kind struct {
	Name              string
	Type              metadata.KindType
	Partitions        uint32
	ReplicationFactor uint32
	AutoSplit         bool
	Open              func(partition.Group) Replica
	// Faults says what is wrong with the options of the kind, which the manager doesn't know.
	Faults []error
	// NeededBy is set for a built-in kind, and lists the kinds that depend on it.
	NeededBy []string
}

// kindTag and the name of a kind form the tag by which a node announces it. The value has the type, the number of partitions and the replication factor, such as
// durable:16:3. A leading zero before the partitions says that they split by themselves, which older versions read as the same number.
const kindTag = "kind."

var kindTypes = map[string]metadata.KindType{
	"durable": metadata.KindDurable, "machine": metadata.KindMachine, "actors": metadata.KindActors, "singleton": metadata.KindSingleton,
	"per_partition": metadata.KindPerPartition,
}

// kindTagValue returns the value of a kind's tag. Log messages use it to show a kind's settings.
func kindTagValue(k *metadata.Kind) string {
	splits := ""
	if k.AutoSplit {
		splits = "0"
	}
	return fmt.Sprintf("%s:%s%d:%d", strings.ToLower(strings.TrimPrefix(k.Type.String(), "KIND_TYPE_")), splits, k.Partitions, k.ReplicationFactor)
}

// KindTags returns the tags by which a node announces that it runs kinds.
func KindTags(kinds []Kind) map[string]string {
	tags := make(map[string]string, len(kinds))
	for _, k := range announceable(kinds) {
		tags[kindTag+k.Name] = kindTagValue(k.toMetadata())
	}
	return tags
}

// HasKindsOrTopics reports whether a member's tags announce any kind, or declare any topic.
func HasKindsOrTopics(tags map[string]string) bool {
	for tag := range tags { //nolint:determinism // the order doesn't matter
		if strings.HasPrefix(tag, kindTag) {
			return true
		}
	}
	return tags[TagManyKinds] != "" || tags[TagTopics] != ""
}

// announcedKinds returns the kinds that a member announces, in the order of their names. It ignores what only a newer version knows.
func announcedKinds(member *membership.Member) []*metadata.Kind {
	var kinds []*metadata.Kind
	for tag, value := range member.GetTags() { //nolint:determinism // sorted below
		name, ok := strings.CutPrefix(tag, kindTag)
		parts := strings.Split(value, ":")
		if !ok || len(parts) != 3 {
			continue
		}
		partitions, errPartitions := strconv.ParseUint(parts[1], 10, 32)
		factor, errFactor := strconv.ParseUint(parts[2], 10, 32)
		k := &metadata.Kind{Name: name, Type: kindTypes[parts[0]], Partitions: uint32(partitions), ReplicationFactor: uint32(factor)}
		k.AutoSplit = strings.HasPrefix(parts[1], "0")
		if errors.Join(errPartitions, errFactor, metadata.ValidKind(k)) == nil {
			kinds = append(kinds, k)
		}
	}
	slices.SortFunc(kinds, func(a, b *metadata.Kind) int { return strings.Compare(a.Name, b.Name) })
	return kinds
}

// toMetadata returns the record of the kind in the metadata, without an id.
func (k *Kind) toMetadata() *metadata.Kind {
	return &metadata.Kind{Name: k.Name, Type: k.Type, Partitions: k.Partitions, ReplicationFactor: k.ReplicationFactor, AutoSplit: k.AutoSplit}
}

// validateKinds returns an error for each invalid setting in the kinds that a node runs.
func validateKinds(kinds []Kind) []error {
	var faults []error
	ofApp := len(slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return metadata.IsRuntimeKind(k.Name) }))
	if most := max(ofApp, len(kinds)-ofApp); most > metadata.MaxKinds {
		faults = append(faults, fmt.Errorf("ring: %d kinds: want at most %d", most, metadata.MaxKinds))
	}
	seen := map[string]bool{}
	for i, k := range kinds {
		if err := metadata.ValidKind(k.toMetadata()); err != nil {
			faults = append(faults, fmt.Errorf("ring: kind %d: %w", i, err))
		}
		if k.Open == nil {
			faults = append(faults, fmt.Errorf("ring: kind %q has no Open: make it with Durable or Machine", k.Name))
		}
		faults = append(faults, k.Faults...)
		if seen[k.Name] {
			faults = append(faults, fmt.Errorf("ring: kind %q is registered twice", k.Name))
		}
		seen[k.Name] = true
	}
	return faults
}
