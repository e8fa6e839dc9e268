package manager

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// These checks go by this node's copy of the metadata, and only spare an operator a surprise. A change that slips past
// them loses nothing: a log with an archive keeps that whatever its settings say, and the disks drop only what a
// restore point has released.

// checkTiering refuses tiered storage for a topic that can't have it. t has its name and id, and says if it is tracked.
func (m *manager) checkTiering(t *metadata.Topic, settings map[string]string) error {
	var why string
	switch level := m.cache.state.MinFeatureLevel(); {
	case !(kafkasettings.Topic{Settings: settings}).IsTiered():
		return nil
	case logsettings.IsCompacted(t.Id):
		why = "it is compacted"
	case !t.Tracked || m.hasOwnStorage(t.Name):
		why = "it is no replicated log in topiclog.Files or logs.dir"
	case !m.cfg.HasBackups:
		why = fmt.Sprintf("node %d has no destination for it: give all nodes the setting backup.to", m.cfg.NodeID)
	case !logcopy.IsWanted(settings):
		why = "it has " + logcopy.Setting + "=false"
	case level < featurelevel.Archives:
		why = fmt.Sprintf("that needs feature level %d, and a node has level %d: upgrade or remove that node first",
			featurelevel.Archives, level)
	default:
		return nil
	}
	return errors.New("it can have no tiered storage, because " + why)
}

// checkTieringChange is checkTiering for a topic that exists. t may be nil, because the node's copy can lag.
func (m *manager) checkTieringChange(t *metadata.Topic, update *metadata.UpdateTopicConfig) error {
	before, after := t.SettingsMap(), map[string]string{}
	maps.Copy(after, before)
	for _, key := range update.RemoveSettings {
		delete(after, key)
	}
	maps.Copy(after, (&metadata.Topic{Settings: update.SetSettings}).SettingsMap())
	was, is := kafkasettings.Topic{Settings: before}, kafkasettings.Topic{Settings: after}
	endsBackups := logcopy.IsWanted(before) && !logcopy.IsWanted(after)
	switch {
	case t == nil && is.IsTiered():
		return errors.New("this node doesn't know the topic, or not yet")
	case (endsBackups || was.IsTiered() && !is.IsTiered()) && m.hasSections(t):
		return fmt.Errorf("some of its records are only in the archive, so it needs tiered storage and backups: "+
			"to keep more on the disks, raise %s or %s", logsettings.LocalAge, logsettings.LocalBytes)
	case endsBackups || !was.IsTiered() || is.HasLocalLimit() && !was.HasLocalLimit():
		return m.checkTiering(t, after)
	}
	return nil
}

func (m *manager) hasSections(t *metadata.Topic) bool {
	for partition := range t.GetPartitions() {
		e := m.cache.state.Config(archive.IndexKey(hex.EncodeToString(t.Id), partition))
		if archive.DecodeIndex(archive.Record{Value: e.GetValue(), Revision: e.GetRevision()}).HasSections() {
			return true
		}
	}
	return false
}
