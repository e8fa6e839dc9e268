// Package groups translates the requests about consumer groups. It keeps no group itself: each is a durable actor of package
// kafkagroups, which any node can reach. So every broker can act as the coordinator of every group.
package groups

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// groupsTimeout limits a request that asks many groups or topics. Package kafkagroups limits each single question.
const groupsTimeout = 15 * time.Second

// Handlers answers the requests about consumer groups.
type Handlers struct {
	ClusterID func() string
	Brokers   *cluster.Brokers
	Topics    *cluster.Topics
	Client    *kafkagroups.Client
	// Logs is only asked whether a restore has cut a log before a committed offset.
	Logs *topiclog.Client

	safeOffsets safeOffsets
	resolutions resolutions
	dismissal   dismissal
	waves       waves
}

// groupCode returns Kafka's code for the error of a request about a group. Whatever isn't a definite answer becomes
// NOT_COORDINATOR, because that is the one code after which all clients repeat these requests, except for OffsetFetch.
func groupCode(err error) int16 {
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[kafkagroups.Code](err); ok {
		return int16(code)
	}
	if theirs, ok := errors.AsType[*kerr.Error](err); ok {
		return theirs.Code
	}
	return kerr.NotCoordinator.Code
}

// isRetriable reports whether an error may go away by itself, so that the client should repeat its request.
func isRetriable(err error) bool { return groupCode(err) == kerr.NotCoordinator.Code }

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func (h *Handlers) callerOf(member string, instance *string, generation int32) *groupspb.Caller {
	return &groupspb.Caller{
		Member:     member,
		Instance:   orEmpty(instance),
		Generation: generation,
		Cluster:    h.ClusterID(),
		KnownLoss:  h.Topics.LastLoss(),
	}
}

func checkGroup(c *wire.Call, group string) error {
	if !c.Principal.Role.MayUseGroup(group) {
		return c.Forbid(kerr.GroupAuthorizationFailed, group)
	}
	return nil
}

func checkDescribeGroup(c *wire.Call, group string) error {
	if !c.MayDescribeGroup(group) {
		return c.Forbid(kerr.GroupAuthorizationFailed, group)
	}
	return nil
}

// checkRebalance is checkGroup for the requests that wait, which a draining node sends elsewhere. It serves the others
// until it closes their connections, because some clients give up a commit or their session when they are redirected.
func checkRebalance(c *wire.Call, group string) error {
	if c.IsRedirecting() {
		return kerr.NotCoordinator
	}
	return checkGroup(c, group)
}

// ownedGroups returns a client whose groups remember who has made them.
func (h *Handlers) ownedGroups(c *wire.Call) *kafkagroups.Client {
	return h.Client.For(c.User())
}
