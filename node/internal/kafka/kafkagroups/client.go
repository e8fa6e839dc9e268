package kafkagroups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/messages/sharekind"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

const (
	// requestTimeout is enough for a failover. After it, Kafka's client had better try another node.
	requestTimeout = 5 * time.Second
	// renewTimeout is shorter, because a heartbeat doesn't depend on the tracker's answer.
	renewTimeout = time.Second
	// maxLabel is the size to which the id and the host of a client are cut.
	maxLabel = 100
)

// Client sends requests to groups, from any node. It is safe for concurrent use.
//
// An error that is a [Code] is the group's answer. After any other error the request may have taken effect.
type Client struct {
	system          *actor.ActorSystem
	groups, tracker ringactor.Kind
	user            string
	// queues has the delivery state of the share groups.
	queues *delivery.Store
	// ledger returns the node's client for the ledger of transactions. Only marked groups need that.
	ledger func(*actor.ActorSystem) ledger.Client
}

// NewClient returns the client of a node.
func NewClient(system *actor.ActorSystem) *Client {
	c := &Client{system: system, groups: groupsKind(), tracker: trackerKind(), ledger: topiclog.LedgerOf}
	c.queues = delivery.NewStore(c, sharekind.Name)
	return c
}

// For returns a client whose joins and commits make a user the owner of a group that has none.
func (c *Client) For(user string) *Client {
	acting := *c
	acting.user = label(user)
	return &acting
}

// System makes the client a ringactor.Node.
func (c *Client) System() *actor.ActorSystem { return c.system }

// ValidName reports whether a group can have a name.
func ValidName(name string) bool { return name != "" && areTexts(name) }

func areTexts(texts ...string) bool {
	return !slices.ContainsFunc(texts, func(s string) bool { return len(s) > MaxName || !utf8.ValidString(s) })
}

func label(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxLabel)], "?") }

func (c *Client) newID() string { return actors.EnvOf(c.system.Root).NewID().String() }

// call returns the answer together with its code.
func (c *Client) call(ctx context.Context, to *actor.PID, call *ringactor.Call) (*groupspb.Answer, error) {
	// The router answers within the call's timeout, unless the node stops.
	res, err := live.AskWithin(ctx, c.system, to, call, 2*call.Timeout)
	switch a := res.(type) {
	case *ringactor.Failed:
		return nil, a.AsError()
	case *groupspb.Answer:
		if a.Code != 0 {
			return a, Code(a.Code) //nolint:gosec // it was made from a Code
		}
		return a, nil
	}
	return nil, errors.Join(fmt.Errorf("%w: the group hasn't answered", ringactor.ErrUnknownOutcome), err)
}

func (c *Client) ask(ctx context.Context, group string, message proto.Message) (*groupspb.Answer, error) {
	if !ValidName(group) {
		return nil, InvalidGroup
	}
	return c.call(ctx, c.groups.PID(group), &ringactor.Call{Message: message, Timeout: requestTimeout})
}

// await sends a request whose answer may take as long as a rebalance. It makes sure every few seconds that this node
// still reaches the group, or a member would wait at a node that is cut off while the others go on without it.
func (c *Client) await(ctx context.Context, group string, message proto.Message) (*groupspb.Answer, error) {
	id := c.newID()
	for {
		a, err := c.call(ctx, c.groups.PID(group), &ringactor.Call{Message: message, ID: id, Timeout: requestTimeout})
		if !errors.Is(err, ringactor.ErrUnknownOutcome) || ctx.Err() != nil {
			return a, err
		}
		if _, unreachable := c.ask(ctx, group, &groupspb.Describe{}); unreachable != nil {
			return nil, err
		}
	}
}

func (c *Client) admit(ctx context.Context, a *groupspb.Admit) error {
	a.Owner = c.user
	_, err := c.call(ctx, c.tracker.PID(""), &ringactor.Call{Message: a, Timeout: requestTimeout})
	return err
}

// Protocol is a way to assign partitions that a member offers.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Join is the request of a client that wants to be a member of the next generation.
type Join struct {
	// Member is empty for a client that has no id yet. Instance is empty unless the member is static.
	Member, Instance   string
	Client, Host       string
	Session, Rebalance time.Duration
	ProtocolType       string
	Protocols          []Protocol
	// Cluster is the id of the cluster.
	Cluster string
	// KnownLoss is the epoch of the cluster's last accepted loss, or 0.
	KnownLoss uint64
	// Subscription is a hash of the member's topics. A static member that returns with another one causes a rebalance.
	Subscription uint64
	// WantsInvitation says that the client understands [MemberIDRequired].
	WantsInvitation bool
	// CanSkipAssignment says that the client can lead without assigning.
	CanSkipAssignment bool
}

func (j Join) check() error {
	switch {
	case j.Session < MinSession || j.Session > MaxSession:
		return InvalidSession
	case !areTexts(j.Member):
		return UnknownMember
	case !areTexts(j.Instance):
		return InvalidRequest
	case !ValidName(j.ProtocolType) || len(j.Protocols) == 0 || len(j.Protocols) > maxProtocols:
		return InconsistentProtocol
	}
	bytes := 0
	for _, p := range j.Protocols {
		if !ValidName(p.Name) {
			return InconsistentProtocol
		}
		bytes += len(p.Metadata)
	}
	if bytes > maxMembersBytes {
		return TooLarge
	}
	return nil
}

func (j Join) message(newID string) *groupspb.Join {
	m := &groupspb.Member{
		Id: j.Member, Instance: j.Instance, Client: label(j.Client), Host: label(j.Host), Subscription: j.Subscription,
		SessionMs:   int32(j.Session.Milliseconds()),                    //nolint:gosec // at most MaxSession
		RebalanceMs: int32(max(j.Rebalance, MinSession).Milliseconds()), //nolint:gosec // it has 32 bits on the wire
	}
	if j.Member == "" {
		// An older static client recognizes by this prefix that the leader's id was once its own.
		prefix := cmp.Or(m.Instance, m.Client)
		prefix = prefix[:min(len(prefix), MaxName-len(newID)-1)]
		m.Id = strings.ToValidUTF8(prefix, "") + "-" + newID
	}
	metadata, largest := &groupspb.Metadata{}, 0
	for _, p := range j.Protocols {
		m.Protocols = append(m.Protocols, p.Name)
		metadata.ByProtocol = append(metadata.ByProtocol, p.Metadata)
		largest = max(largest, len(p.Metadata))
	}
	m.Bytes = int32(proto.Size(m) + largest) //nolint:gosec // check has limited it
	return &groupspb.Join{
		Member: m, IsNew: j.Member == "", ProtocolType: j.ProtocolType, Metadata: metadata,
		WantsInvitation: j.WantsInvitation, CanSkipAssignment: j.CanSkipAssignment,
	}
}

// Join waits until the group has its next generation. With [MemberIDRequired] it also returns an answer, which has the id.
func (c *Client) Join(ctx context.Context, group string, j Join) (*groupspb.Answer, error) {
	if !ValidName(group) {
		return nil, InvalidGroup
	}
	if err := j.check(); err != nil {
		return nil, err
	}
	message := j.message(c.newID())
	message.Owner, message.Cluster = c.user, j.Cluster
	message.KnownLoss = j.KnownLoss
	// The tracker comes first, so that it also knows of a member whose client dies while it waits.
	if err := c.admit(ctx, &groupspb.Admit{Group: group, Member: message.Member.Id, SessionMs: message.Member.SessionMs}); err != nil {
		return nil, err
	}
	return c.await(ctx, group, message)
}

func checkCaller(group string, who *groupspb.Caller) error {
	switch {
	case !ValidName(group):
		return InvalidGroup
	case !areTexts(who.Member, who.Instance):
		return UnknownMember
	}
	return nil
}

// Sync waits for the member's assignment.
func (c *Client) Sync(ctx context.Context, group string, s *groupspb.Sync) (*groupspb.Answer, error) {
	if err := checkCaller(group, s.Caller); err != nil {
		return nil, err
	}
	if !areTexts(s.ProtocolType, s.Protocol) {
		return nil, InconsistentProtocol
	}
	bytes := 0
	for _, a := range s.Assignments {
		if !areTexts(a.Member) {
			return nil, InvalidRequest
		}
		bytes += len(a.Data)
	}
	if bytes > maxAssignmentsBytes || len(s.Assignments) > MaxMembers {
		return nil, TooLarge
	}
	return c.await(ctx, group, s)
}

// Heartbeat renews a member's session, and writes nothing.
func (c *Client) Heartbeat(ctx context.Context, group string, who *groupspb.Caller) error {
	if err := checkCaller(group, who); err != nil {
		return err
	}
	c.renew(ctx, group, who.Member)
	_, err := c.ask(ctx, group, &groupspb.Heartbeat{Caller: who})
	return err
}

func (c *Client) renew(ctx context.Context, group, member string) {
	// If the tracker doesn't answer, it is being replaced, and its successor begins all sessions again.
	_, _ = c.call(ctx, c.tracker.PID(""), &ringactor.Call{Message: &groupspb.Renew{Group: group, Member: member}, Timeout: renewTimeout})
}

// renewInBackground keeps a lost tracker from slowing down the request that renews a session.
func (c *Client) renewInBackground(ctx context.Context, group, member string) {
	live.Ahead(c.system, func() (struct{}, error) {
		c.renew(context.WithoutCancel(ctx), group, member)
		return struct{}{}, nil
	})
}

// Leave removes members, and returns a code for each.
func (c *Client) Leave(ctx context.Context, group string, members ...*groupspb.Caller) ([]int32, error) {
	if len(members) > MaxMembers {
		return nil, InvalidRequest
	}
	for _, who := range members {
		if err := checkCaller(group, who); err != nil {
			return nil, err
		}
	}
	a, err := c.ask(ctx, group, &groupspb.Leave{Members: members})
	return a.GetCodes(), err
}

// Commit stores all offsets or none. The caller has checked their topics, their partitions and the size of their metadata.
// A member's commit renews its session, because some clients send no heartbeats while they work through a batch.
func (c *Client) Commit(ctx context.Context, group string, who *groupspb.Caller, topics ...*groupspb.TopicOffsets) error {
	if err := checkCaller(group, who); err != nil {
		return err
	}
	if proto.Size(&groupspb.Commit{Caller: who, Topics: topics, Owner: c.user}) > durable.MaxMessage-MaxName {
		return TooManyOffsets
	}
	err := c.creating(ctx, group, func(mayCreate bool) error {
		_, err := c.askAfterDeliveries(ctx, group, func(hasWaited bool) proto.Message {
			return &groupspb.Commit{Caller: who, Topics: topics, Owner: c.user, MayCreate: mayCreate, HasWaited: hasWaited}
		})
		return err
	})
	if errors.Is(err, ringactor.ErrTooLarge) {
		return TooManyOffsets
	}
	if err == nil && who.Member != "" {
		c.renewInBackground(ctx, group, who.Member)
	}
	return err
}

// creating repeats a request that has found no group, once the tracker has room for one.
func (c *Client) creating(ctx context.Context, group string, request func(mayCreate bool) error) error {
	if err := request(false); !errors.Is(err, NoSuchGroup) {
		return err
	}
	if err := c.admit(ctx, &groupspb.Admit{Group: group}); err != nil {
		return err
	}
	return request(true)
}

// DeleteOffsets removes offsets in topics that exist, and returns a code for each topic.
func (c *Client) DeleteOffsets(ctx context.Context, group string, topics ...*groupspb.TopicPartitions) ([]int32, error) {
	a, err := c.askAfterDeliveries(ctx, group, func(hasWaited bool) proto.Message {
		return &groupspb.DeleteOffsets{Topics: topics, HasWaited: hasWaited}
	})
	switch {
	case errors.Is(err, ringactor.ErrTooLarge):
		return nil, TooManyOffsets
	case errors.Is(err, ringactor.ErrInvalid): // the group's leader runs a version that doesn't know the message
		return nil, Unsupported
	}
	return a.GetCodes(), err
}

// Offsets calls visit for the offsets in some topics, or in all if none is named. They come in the order of their topics and
// partitions, and a topic may come in several parts. Some may belong to an earlier topic with the same name, so compare the ids.
//
// It never asks the ledger, so it lags a moment behind the commit of a transaction. Consumers need [Client.CurrentOffsets].
func (c *Client) Offsets(ctx context.Context, group string, topics []string, visit func(*groupspb.TopicOffsets) error) error {
	var wanted []*groupspb.TopicPartitions
	for _, name := range topics {
		wanted = append(wanted, &groupspb.TopicPartitions{Topic: name})
	}
	return c.readOffsets(ctx, group, wanted, visit, func(_ string, page *groupspb.Answer) error { return nil })
}

// maxNamed limits the topics and the offsets that a ReadOffsets names, so that it stays small.
const maxNamed = 1000

// offsetNamesOf returns nil if there are too many, or if a topic is wanted as a whole.
func offsetNamesOf(wanted []*groupspb.TopicPartitions) (names []string) {
	for _, t := range wanted {
		if len(t.Partitions) == 0 || !ValidName(t.Topic) || len(names)+len(t.Partitions) > maxNamed {
			return nil
		}
		for _, p := range t.Partitions {
			names = append(names, offsetName(t.Topic, p))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readOffsets is Offsets with a function that may change or refuse each page. That also gets the name at which the page begins.
func (c *Client) readOffsets(ctx context.Context, group string, partitions []*groupspb.TopicPartitions,
	visit func(*groupspb.TopicOffsets) error, edit func(from string, page *groupspb.Answer) error,
) error {
	var wanted []string
	for _, t := range partitions {
		wanted = append(wanted, t.Topic)
	}
	slices.Sort(wanted)
	wanted = slices.Compact(wanted)
	named, names := wanted, offsetNamesOf(partitions)
	if len(named) > maxNamed || slices.ContainsFunc(named, func(name string) bool { return !ValidName(name) }) {
		named = nil
	}
	for from := ""; ; {
		a, err := c.ask(ctx, group, &groupspb.ReadOffsets{Topics: named, Names: names, From: from})
		if err == nil {
			err = edit(from, a)
		}
		if err != nil {
			return err
		}
		for _, t := range a.Topics {
			if _, isWanted := slices.BinarySearch(wanted, t.Topic); !isWanted && len(wanted) > 0 {
				continue
			}
			if err := visit(t); err != nil {
				return err
			}
		}
		from = a.Next
		if from == "" {
			return nil
		}
	}
}

// Describe returns a group with its members. They have their metadata and assignments only while the group is stable.
// Members of the consumer protocol appear in the classic encoding too, so callers needn't tell the two apart.
func (c *Client) Describe(ctx context.Context, group string) (*groupspb.Answer, error) {
	a, err := c.ask(ctx, group, &groupspb.Describe{WithMembers: true})
	if g := a.GetConsumerGroup(); g != nil {
		a.Members = classicViews(g)
	}
	return a, err
}

// Delete removes a group that has no members, with its offsets.
func (c *Client) Delete(ctx context.Context, group string) error {
	_, err := c.askAfterDeliveries(ctx, group, func(hasWaited bool) proto.Message { return &groupspb.Delete{HasWaited: hasWaited} })
	if errors.Is(err, mustDeleteQueue) {
		return c.deleteShareGroup(ctx, group)
	}
	return err
}

// List calls visit for each group, in the order of their names.
func (c *Client) List(ctx context.Context, visit func(name string, g *groupspb.Group)) error {
	for found, err := range ringactor.Scan[*groupspb.Group](ctx, c, c.groups) {
		if err != nil {
			return err
		}
		if found.State.GetFormat() != 0 { // a deleted group may have left its mark
			visit(found.Key, found.State)
		}
	}
	return nil
}

// StateOf returns Kafka's name for a phase.
func StateOf(phase groupspb.Phase) string {
	switch phase {
	case groupspb.Phase_PHASE_JOINING:
		return "PreparingRebalance"
	case groupspb.Phase_PHASE_SYNCING:
		return "CompletingRebalance"
	case groupspb.Phase_PHASE_STABLE:
		return "Stable"
	default:
		return "Empty"
	}
}
