package node

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/node/internal/start/statewiring"
)

// addLogs declares the topics of the setting logs.topics.
func (o *options) addLogs(cfg Config) error {
	if o.components.ring {
		o.kinds = statewiring.WithConfiguredLogs(o.kinds, cfg)
	} else if cfg.Logs.Topics != "" {
		return errors.New("logs.topics is set, but only a full node can store logs")
	}
	return nil
}
