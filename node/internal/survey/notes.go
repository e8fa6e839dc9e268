package survey

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// Notes returns the risks that an operator should know of beforehand. They may be intended, so they leave the verdict alone.
func (v *View) Notes() []client.StatusNote { return v.spareReplicaNotes() }

// spareReplicaNotes leaves out topics with one replica, of which nobody expects that they outlast a failure.
func (v *View) spareReplicaNotes() []client.StatusNote {
	var note client.StatusNote
	for _, t := range v.tracked {
		factor := t.config.ReplicationFactor
		if factor < 2 || t.config.MinIsr < factor {
			continue
		}
		if len(note.Topics) == 0 {
			note.NextStep = fmt.Sprintf(`give each a further replica, as with "rivven-node topics update %s --replication-factor %d", which needs %[2]d nodes`, t.config.Name, factor+1)
		}
		note.Topics = append(note.Topics, t.config.Name)
	}
	if len(note.Topics) == 0 {
		return nil
	}
	note.Message = fmt.Sprintf("one stopped node stops writes to %s, such as %s, because the minimum in sync is all replicas", plural.Of(len(note.Topics), "topic"), note.Topics[0])
	return []client.StatusNote{note}
}
