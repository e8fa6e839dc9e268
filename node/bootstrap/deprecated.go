package bootstrap

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// withEarlierNames fills the fields that are not set from the deprecated ones.
func (c Config) withEarlierNames() Config {
	c.Group, c.PollInterval = cmp.Or(c.Group, c.Meta), cmp.Or(c.PollInterval, c.RoundInterval)
	if c.InitialState == nil {
		c.InitialState = c.Initial
	}
	return c
}

// Refused is a name of an earlier release.
//
// Deprecated: Use [JoinRefused].
type Refused = JoinRefused

// Found is a name of an earlier release.
//
// Deprecated: Use [SingleNodeIdentity].
func Found(id logstore.Identity, clusterName, address string) (logstore.Identity, error) {
	return SingleNodeIdentity(id, clusterName, address)
}

// ReplyTypes returns the answers to the requests of [WireTypes].
//
// Deprecated: A node needs no list of answers.
func ReplyTypes() []proto.Message {
	return []proto.Message{
		&Report{},
		&Initialised{},
		&Joined{},
		&JoinRefused{},
		&MemberConfirmed{},
	}
}
