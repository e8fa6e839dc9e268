package admin

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// ChangesAtOnce is how many topics a node's clients create, grow or delete at once. The controller makes one change
	// after the other, so further ones would only queue there, where it can't tell their users apart.
	ChangesAtOnce = 4
	// defaultReplicasPerNode is the size at which nodes have been measured.
	defaultReplicasPerNode = 10_000
	// maxNewPartitions is Kafka's limit for one request. Here it binds only teams.
	maxNewPartitions = 10_000
)

// growth is what a request adds to the cluster.
type growth struct{ topics, partitions, factor int }

// inTurn makes a change when the client's user has its turn.
func (h *Handlers) inTurn(ctx context.Context, change func() error) error {
	if err := h.Changes.Take(ctx); err != nil {
		return err
	}
	defer h.Changes.Release()
	return change()
}

// addWithinShare creates or grows a topic, unless the client only wants that checked. The controller checks a team's
// share, because only it sees the requests of all nodes in one order. An admin has no share.
func (h *Handlers) addWithinShare(ctx context.Context, c *wire.Call, g growth, onlyCheck bool,
	add func(*topic.Client) error) error {
	topics := h.Node.Topics()
	if role := c.Principal.Role; role.IsTeam() {
		if g.partitions > maxNewPartitions {
			return h.refuseShare(c, "a team adds at most %d partitions to a topic at once", maxNewPartitions)
		}
		share := metadata.Share{ReplicasPerNode: cmp.Or(h.Node.Config().Kafka.ReplicasPerNode, defaultReplicasPerNode)}
		share.Names, share.Prefixes = role.TopicsToCreate()
		if onlyCheck {
			if err := share.Check(h.Brokers.Current().State, g.topics, g.partitions*g.factor); err != nil {
				return h.refuseShare(c, "%v: %s", err, shareAdvice)
			}
		}
		topics = topics.Within(share)
	}
	if onlyCheck {
		return nil
	}
	err := h.inTurn(ctx, func() error { return add(topics) })
	if failure, ok := errors.AsType[*partition.Error](err); ok && failure.Reason == partition.ReasonShare {
		return h.refuseShare(c, "%v: %s", err, shareAdvice)
	}
	return err
}

const shareAdvice = "delete topics, or ask an operator about kafka.replicas_per_node"

func (h *Handlers) refuseShare(c *wire.Call, format string, args ...any) error {
	err := errcode.Refuse(kerr.PolicyViolation, format, args...)
	h.Meters.Refused(meters.OverShare, zap.String("user", c.User()), zap.Error(err))
	return err
}
