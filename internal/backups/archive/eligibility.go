package archive

import (
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
)

const onlyInArchive = "some of its records are only in the archive, so it needs tiered storage and backups"

// Eligibility has what decides, beside a topic's settings, whether the topic can have tiered storage. The controller
// checks it for each request, and Kafka's server for those that only validate, which never reach the controller.
//
// The checks go by one node's copy of the metadata, and only spare an operator a surprise. A change that slips past
// them loses nothing: a log with an archive keeps that whatever its settings say, and the disks drop only what a
// restore point has released.
type Eligibility struct {
	// HasDestination means that the node which checks has backup.to.
	Node           uint64
	HasDestination bool
	// FeatureLevel is the lowest of all nodes.
	FeatureLevel uint32
	// IsInFiles means that the topic is a replicated log in the library's own storage.
	IsCompacted, IsInFiles bool
}

// Check refuses the settings of a new topic if they ask for tiered storage, and it can't have that.
func (e Eligibility) Check(settings map[string]string) error {
	var why string
	switch {
	case !(kafkasettings.Topic{Settings: settings}).IsTiered():
		return nil
	case e.IsCompacted:
		why = "it is compacted"
	case !e.IsInFiles:
		why = "it is no replicated log in topiclog.Files or logs.dir"
	case !e.HasDestination:
		why = fmt.Sprintf("node %d has no destination for it: give all nodes the setting backup.to", e.Node)
	case !logcopy.IsWanted(settings):
		why = "it has " + logcopy.Setting + "=false"
	case e.FeatureLevel < featurelevel.Archives:
		why = fmt.Sprintf("that needs feature level %d, and a node has level %d: upgrade or remove that node first",
			featurelevel.Archives, e.FeatureLevel)
	default:
		return nil
	}
	return errors.New("it can have no tiered storage, because " + why)
}

// CheckAdoption refuses the settings of a topic that comes back with archived records, if no change could lead to them.
// The index belongs to the topic's id, so readers, trims and the retention would still reach the archive. But nothing
// would be uploaded until the disks are full, and without backups no check would delete any object.
func CheckAdoption(settings map[string]string) error {
	switch {
	case !(kafkasettings.Topic{Settings: settings}).IsTiered():
		return fmt.Errorf("%s: add the setting %s or %s", onlyInArchive, kafkasettings.LocalAgeKey, kafkasettings.LocalBytesKey)
	case !logcopy.IsWanted(settings):
		return fmt.Errorf("%s: set %s=true", onlyInArchive, logcopy.Setting)
	}
	return nil
}

// CheckChange is Check for a topic that exists, and also keeps it from losing its archive. indexOf returns the index of
// each of its partitions, or nil.
func (e Eligibility) CheckChange(before, after map[string]string, partitions uint32, indexOf func(uint32) *Index) error {
	was, is := kafkasettings.Topic{Settings: before}, kafkasettings.Topic{Settings: after}
	endsBackups := logcopy.IsWanted(before) && !logcopy.IsWanted(after)
	if endsBackups || was.IsTiered() && !is.IsTiered() {
		for partition := range partitions {
			if indexOf(partition).HasSections() {
				return fmt.Errorf("%s: to keep more on the disks, raise %s or %s", onlyInArchive, kafkasettings.LocalAgeKey, kafkasettings.LocalBytesKey)
			}
		}
	}
	if endsBackups || !was.IsTiered() || is.HasLocalLimit() && !was.HasLocalLimit() {
		return e.Check(after)
	}
	return nil
}
