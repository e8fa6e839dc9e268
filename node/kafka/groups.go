package kafka

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// groupsTimeout limits a request that asks many groups or topics. Package kafkagroups limits each single question.
const groupsTimeout = 15 * time.Second

// groupsHandlers answers the requests about consumer groups.
type groupsHandlers struct {
	clusterID func() string
	brokers   *brokers
	topics    *topics
	groups    *kafkagroups.Client
	// logs is only asked whether a restore has cut a log before a committed offset.
	logs *topiclog.Client

	safeOffsets safeOffsets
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

func isPassing(err error) bool { return groupCode(err) == kerr.NotCoordinator.Code }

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

func (h *groupsHandlers) callerOf(member string, instance *string, generation int32) *groupspb.Caller {
	return &groupspb.Caller{Member: member, Instance: orEmpty(instance), Generation: generation, Cluster: h.clusterForGroups()}
}

func (h *groupsHandlers) clusterForGroups() string {
	if !h.brokers.current().isUpgraded {
		return ""
	}
	return h.clusterID()
}

func checkGroup(c *call, group string) error {
	if !c.principal.Role.MayUseGroup(group) {
		return c.forbid(kerr.GroupAuthorizationFailed, group)
	}
	return nil
}

func checkDescribeGroup(c *call, group string) error {
	if !c.mayDescribeGroup(group) {
		return c.forbid(kerr.GroupAuthorizationFailed, group)
	}
	return nil
}

// checkRebalance is checkGroup for the requests that wait, which a draining node sends elsewhere. It serves the others
// until it closes their connections, because some clients give up a commit or their session when they are redirected.
func checkRebalance(c *call, group string) error {
	if c.isRedirecting() {
		return kerr.NotCoordinator
	}
	return checkGroup(c, group)
}

// ownedGroups returns a client whose groups remember who has made them, once all nodes can store that.
func (h *groupsHandlers) ownedGroups(c *call) *kafkagroups.Client {
	if !h.brokers.current().isUpgraded {
		return h.groups
	}
	return h.groups.For(c.user())
}
