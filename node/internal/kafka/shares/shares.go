// Package shares translates the requests of share groups (KIP-932). Package kafkagroups keeps their members, and package
// delivery decides who gets which record. Any node serves any group and any partition.
package shares

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// groupsTimeout limits a request that asks many groups or partitions.
const groupsTimeout = 15 * time.Second

// Handlers answers the requests of share groups.
type Handlers struct {
	ClusterID func() string
	Brokers   *cluster.Brokers
	Topics    *cluster.Topics
	Meters    *meters.Meters

	// Start sets these.
	Client     *kafkagroups.Client
	logs       *topiclog.Client
	dispatcher *delivery.Dispatcher

	isDraining atomic.Bool
	// mu guards the maps. sessions has at most one for each connection.
	mu       sync.Mutex
	sessions map[context.Context]*session
	// tails has the partitions of groups that some session reads. Each counts for the user who has first asked for it.
	tails map[tailKey]*tail
	// tailCount and partitionCount count tails, and the partitions of all sessions, by user.
	tailCount, partitionCount fairshare.Counter
}

// Start is called before the first request. What it starts ends with ctx. tokens may be nil.
func (h *Handlers) Start(ctx context.Context, groups *kafkagroups.Client, logs *topiclog.Client, tokens *access.Tokens) {
	h.Client, h.logs = groups, logs
	h.dispatcher = delivery.NewDispatcher(groups.Queues(), delivery.Config{
		Rules: kafkagroups.ShareRules,
		MayCopy: func(user, from, to string) error {
			if !tokens.HasRole(user, func(r access.Role) bool { return r.MayConsume(from) && r.MayProduce(to) }) {
				return fmt.Errorf("the user who has named it may not produce to it, or may not consume %s", from)
			}
			return nil
		},
	})
	groups.MoveDeadWith(h.dispatcher)
	context.AfterFunc(ctx, h.dispatcher.Close)
}

// groupCode returns Kafka's code for an error. Whatever isn't a definite answer becomes retriable.
func groupCode(err error, retriable *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[kafkagroups.Code](err); ok {
		return int16(code)
	}
	if theirs, ok := errors.AsType[*kerr.Error](err); ok {
		return theirs.Code
	}
	return retriable.Code
}

// refusalTexts explain a group's codes, because clients log the text, or show it to their users.
var refusalTexts = map[kafkagroups.Code]string{
	kafkagroups.NoSuchGroup:   "there is no share group with this name",
	kafkagroups.InvalidGroup:  "the name of a group has 1 to 255 bytes",
	kafkagroups.UnknownMember: "the group has no such member: join again",
	kafkagroups.FencedEpoch:   "the member has another epoch: join again",
	kafkagroups.NotEmpty:      "the group has members: stop them first",
	kafkagroups.GroupFull:     "the group has too many members, or its subscriptions have too many topics",
	kafkagroups.TooManyGroups: "the cluster has too many groups",
	kafkagroups.Unsupported:   "share groups work once all nodes are upgraded",
}

// messageOf leaves out the texts of the cluster's own failures, which may name nodes and other groups.
func messageOf(err error) *string {
	code, isRefusal := errors.AsType[kafkagroups.Code](err)
	switch _, isKafkas := errors.AsType[*kerr.Error](err); {
	case errors.Is(err, kafkagroups.ErrOtherType):
		return new("the name belongs to a group of another type")
	case isRefusal && refusalTexts[code] != "":
		return new(refusalTexts[code])
	case isKafkas:
		return errcode.Message(err)
	}
	return nil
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

func invalid(format string, args ...any) error {
	return errcode.Refuse(kerr.InvalidRequest, format, args...)
}
