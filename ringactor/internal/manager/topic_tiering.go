package manager

import (
	"encoding/hex"
	"errors"
	"maps"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// tieringOf needs a topic's name and id, and whether it is tracked.
func (m *manager) tieringOf(t *metadata.Topic) archive.Eligibility {
	return archive.Eligibility{
		Node:           m.cfg.NodeID,
		HasDestination: m.cfg.HasBackups,
		FeatureLevel:   m.cache.state.MinFeatureLevel(),
		IsCompacted:    logsettings.IsCompacted(t.Id),
		IsInFiles:      t.Tracked && !m.hasOwnStorage(t.Name),
	}
}

// checkNewTiering is for a topic that is created or adopted, and needs the same of it as tieringOf.
func (m *manager) checkNewTiering(t *metadata.Topic, settings map[string]string, isAdopted bool) error {
	if isAdopted && hasSections(m.cache.state, t.Id) {
		if err := archive.CheckAdoption(settings); err != nil {
			return err
		}
	}
	return m.tieringOf(t).Check(settings)
}

// hasSections looks at all indexes under a topic's id, because an adoption may ask for too few partitions.
func hasSections(state metadata.State, id []byte) bool {
	query := &metadata.ListConfig{Prefix: archive.IndexPrefix(hex.EncodeToString(id))}
	for {
		answer, _ := state.Query(query) // a listing never fails
		list, _ := answer.(*metadata.ConfigList)
		for _, e := range list.GetEntries() {
			if indexIn(e).HasSections() {
				return true
			}
			query.After = e.Key
		}
		if !list.GetMore() {
			return false
		}
	}
}

func indexIn(e *metadata.ConfigEntry) *archive.Index {
	return archive.DecodeIndex(archive.Record{Value: e.GetValue(), Revision: e.GetRevision()})
}

// checkTieringChange accepts nil for the topic, because the node's copy of the metadata can lag.
func (m *manager) checkTieringChange(t *metadata.Topic, update *metadata.UpdateTopicConfig) error {
	before, after := t.SettingsMap(), map[string]string{}
	maps.Copy(after, before)
	for _, key := range update.RemoveSettings {
		delete(after, key)
	}
	maps.Copy(after, (&metadata.Topic{Settings: update.SetSettings}).SettingsMap())
	if t == nil {
		if (kafkasettings.Topic{Settings: after}).IsTiered() {
			return errors.New("this node doesn't know the topic, or not yet")
		}
		return nil
	}
	return m.tieringOf(t).CheckChange(before, after, t.Partitions, func(partition uint32) *archive.Index {
		return indexIn(m.cache.state.Config(archive.IndexKey(hex.EncodeToString(t.Id), partition)))
	})
}
