package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// A request that only validates never reaches the controller, so these functions run its checks of tiered storage.

func (h *Handlers) checkNewTiering(name string, t kafkasettings.Topic) error {
	return asTieringError(name, h.tieringOf(name, t).Check(t.Settings))
}

func (h *Handlers) checkTieringChange(d topic.Description, partitions int, after kafkasettings.Topic) error {
	indexOf := func(partition uint32) *archive.Index {
		return topiclog.ArchivesOf(h.Node.System()).IndexAt(archive.IndexKey(d.ID, partition))
	}
	return asTieringError(d.Name, h.tieringOf(d.Name, after).CheckChange(d.Settings, after.Settings, uint32(partitions), indexOf))
}

func (h *Handlers) tieringOf(name string, t kafkasettings.Topic) archive.Eligibility {
	cfg := h.Node.Config()
	return archive.Eligibility{
		Node:           cfg.ID,
		HasDestination: cfg.Backup.To != "",
		FeatureLevel:   h.Brokers.Current().State.MinFeatureLevel(),
		IsCompacted:    t.IsCompacted(),
		IsInFiles:      h.IsOwnTopic == nil || !h.IsOwnTopic(name),
	}
}

func asTieringError(name string, err error) error {
	if err == nil {
		return nil
	}
	return errcode.Refuse(kerr.InvalidConfig, "topic %q: %v", name, err)
}
