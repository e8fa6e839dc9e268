package node

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/start/releases"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/remote"
)

// hasLevels reports whether this is a full node. The others have no feature levels, and go by the wire version alone.
func (r *root) hasLevels() bool {
	run := r.node.opts.components
	return run.raft && run.swim && run.ring
}

// checkCluster keeps the node from opening its files among nodes that are too old for a rolling upgrade.
func (r *root) checkCluster(actor.Context) error {
	if !r.hasLevels() || r.node.opts.hasOwnStorage || r.node.opts.transport != nil {
		return nil
	}
	certificates, badCertificates := r.findCertificates()
	hosts, badHosts := config.LoadHosts(r.node.cfg.HostsFile)
	if badCertificates != nil || badHosts != nil {
		return nil //nolint:nilerr // startRemote reports both
	}
	settings := r.settings()
	settings.Resolver = hosts.Lookup
	return releases.CheckCluster(r.node.cfg.DataDir, settings, *certificates)
}

// releaseOptions make the remote refuse the previous release once the cluster can't go back to it.
func (r *root) releaseOptions() []remote.ConfigOption {
	if !r.hasLevels() {
		return nil
	}
	if store, ok := r.storage.Store.(logstore.Leveled); ok {
		r.fixedLevel.Store(store.Level())
	}
	return []remote.ConfigOption{remote.WithReleaseCheck(func(peer *actors.PeerInfo) error {
		if level := r.fixedLevel.Load(); level > featurelevel.Floor {
			return fmt.Errorf("node %d runs a release from before feature level %d, which the cluster uses: "+
				"upgrade it to the release of the other nodes", peer.NodeID, level)
		}
		return nil
	})}
}

// fixLevel records that the cluster can't go back below a feature level. It runs in the partition manager, which uses
// the level only afterwards. A level of a later release is recorded too, so that the next start ends before it listens.
func (r *root) fixLevel(level uint32) {
	r.fixedLevel.Store(max(r.fixedLevel.Load(), level))
	if store, ok := r.storage.Store.(logstore.Leveled); ok {
		var formats []string
		if level == featurelevel.Latest {
			formats = featurelevel.Formats()
		}
		if err := store.RecordLevel(level, formats); err != nil {
			r.node.fail(fmt.Errorf("node %d: record feature level %d: %w", r.node.cfg.ID, level, err))
		}
	}
	if level > featurelevel.Latest {
		r.node.fail(fmt.Errorf("node %d: the cluster uses feature level %d, and this release knows only the levels up to %d: "+
			"run the newer release, or restore a backup from before the upgrade", r.node.cfg.ID, level, featurelevel.Latest))
	}
	r.node.system.Root.Send(r.pid(actors.NameRemote), &remote.CheckReleases{})
}
