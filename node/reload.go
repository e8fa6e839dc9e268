package node

import (
	"fmt"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// WithLogControl lets the admin API and [Node.Reload] change the level of the log, and adds the node's recent lines to debug bundles.
// The node keeps these lines itself and leaves users' data out of them.
func WithLogControl(level zap.AtomicLevel) Option {
	return func(o *options) { o.logLevel = &level }
}

// Reload applies those settings of cfg that can change while the node runs: see [config.Config.Reload]. It returns the keys that have changed, and
// those that need a restart of the node. If cfg is invalid, or its certificate can't be used, nothing changes. Certificates and the admin token
// need no Reload: the node reads their files again when they change.
func (n *Node) Reload(cfg Config) (changed, needRestart []string, err error) {
	cfg = cfg.Clone()
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, nil, err
	}
	if n.opts.transport == nil && n.opts.tls == nil {
		if err := cfg.CheckTLSFiles(n.system.Env().Now()); err != nil {
			return nil, nil, err
		}
	}
	level, err := zapcore.ParseLevel(cfg.Log.Level)
	if err != nil {
		return nil, nil, fmt.Errorf("log.level: %w", err)
	}
	n.reloading.Lock()
	defer n.reloading.Unlock()
	running := n.Config()
	if n.opts.logLevel != nil {
		running.Log.Level = n.opts.logLevel.String() // the admin API may have changed it
	}
	next := running.Reload(cfg)
	changed, needRestart = config.Differences(running, next), config.Differences(next, cfg)
	n.reloaded.Store(&next)
	if n.opts.logLevel != nil {
		n.opts.logLevel.SetLevel(level)
	}
	if n.opts.components.ring {
		n.reconfigureRing()
	}
	return changed, needRestart, nil
}

// reconfigureRing sends the reloaded settings to the partition manager. Of concurrent calls, the
// last message has the newest ones.
func (n *Node) reconfigureRing() {
	for sent := (*Config)(nil); sent != n.reloaded.Load(); {
		sent = n.reloaded.Load()
		n.system.Root.Send(n.managerPID(), &ringactor.Reconfigure{
			ReplicationFactor: sent.Partitioning.ReplicationFactor,
			FailoverGrace:     sent.Partitioning.FailoverGrace,
			ReplacementDelay:  sent.Partitioning.ReplacementDelay,
		})
	}
}

// settings returns the configuration as YAML. It contains no secrets, only the names of the files that have them.
func (n *Node) settings() string {
	var b strings.Builder
	_ = config.Print(&b, n.Config()) // a Builder returns no errors
	return b.String()
}
