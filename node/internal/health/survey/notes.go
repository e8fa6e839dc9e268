package survey

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// Notes returns the risks that an operator should know of beforehand. They may be intended, so they leave the verdict alone.
func (v *View) Notes() []client.StatusNote {
	notes := append(v.spareReplicaNotes(), v.unboundedNotes()...)
	return append(notes, v.tcpNotes()...)
}

// unboundedNotes names the topics whose clients expect compaction to keep them small, although they have no cleaner.
func (v *View) unboundedNotes() []client.StatusNote {
	var note client.StatusNote
	for _, t := range v.tracked {
		if (kafkasettings.Topic{Settings: t.config.SettingsMap()}).GrowsWithoutBound() {
			note.Topics = append(note.Topics, t.config.Name)
		}
	}
	if len(note.Topics) == 0 {
		return nil
	}
	note.Message = fmt.Sprintf("nothing limits the size of %s with cleanup.policy=compact,delete, such as %s, because there is neither a cleaner nor a retention",
		plural.Of(len(note.Topics), "topic"), note.Topics[0])
	note.NextStep = fmt.Sprintf(`set a retention, as with "rivven-node topics update %s --set log.max_age=7d"; `+
		"or copy the records to a new topic, which gets a cleaner", note.Topics[0])
	return []client.StatusNote{note}
}

// spareReplicaNotes leaves out topics with one replica, of which nobody expects that they outlast a failure. It also leaves out those
// whose writes have already stopped, because their finding has the remedy that works now.
func (v *View) spareReplicaNotes() []client.StatusNote {
	var note client.StatusNote
	for _, t := range v.tracked {
		factor := t.config.ReplicationFactor
		if factor < 2 || t.config.MinIsr < factor || slices.ContainsFunc(t.unhealthy, takesNoWrites) {
			continue
		}
		if len(note.Topics) == 0 {
			note.NextStep = remedyForNoSpare(t.config.Name, factor)
		}
		note.Topics = append(note.Topics, t.config.Name)
	}
	if len(note.Topics) == 0 {
		return nil
	}
	note.Message = fmt.Sprintf("one stopped node stops writes to %s, such as %s, because the minimum in sync is all replicas", plural.Of(len(note.Topics), "topic"), note.Topics[0])
	return []client.StatusNote{note}
}

func takesNoWrites(p *trackedPartition) bool {
	return p.state == client.PartitionBelowMinimum || p.state == client.PartitionOffline
}

// remedyForNoSpare never advises a minimum below a majority.
func remedyForNoSpare(topic string, factor uint32) string {
	if factor > 2 {
		return fmt.Sprintf(`unless that is intended, lower the minimum, as with "rivven-node topics update %s --min-in-sync %d"`, topic, factor-1)
	}
	return fmt.Sprintf(`add a replica, as with "rivven-node topics update %s --replication-factor 3", which needs three nodes`, topic)
}
