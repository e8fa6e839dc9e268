// Package kafkagroups coordinates the consumer groups of Kafka's clients, with Kafka's classic protocol (members.go,
// rebalance.go) and with its newer consumer protocol (consumer.go). It also keeps the members of share
// groups (share.go), whose delivery state is in a kind of its own.
//
// A group is a durable actor, so its members, its generation and its offsets survive the loss of a node, and a failover
// causes no rebalance. Heartbeats only read that actor. When each member was last heard is in the memory of one
// ordinary actor for the whole cluster, the tracker, which tells a group when a member's session is over. A new tracker
// knows nothing of the past, and gives every member a whole session.
//
// The frequent requests leave a group's state as it is, and cost the same in a group of any size (calm.go, cache.go).
//
// The offsets of a transaction wait in the ledger until it commits (transactions.go).
//
// The package knows nothing of Kafka's encoding of requests, because every node links it to show groups to operators.
package kafkagroups

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/messages/sharekind"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// These names are a stored format, and so are the names of the offsets.
const (
	// KindName is the name of the durable kind whose keys are the groups.
	KindName = "rivven-kafka-groups"
	// KeeperName is the name under which operators see the session tracker, which is a singleton.
	KeeperName = sharekind.Companion

	// Format 1 is the same without seats and marks, so a group that has it needs no migration.
	format = 2
	// shareFormat is format with the fields of a share group.
	shareFormat                      = 3
	markName                         = "transactions"
	phaseReminder, retentionReminder = "phase", "retention"
)

var (
	metadataItems   = ringactor.Items[string, *groupspb.Metadata]("metadata")      // by member
	assignmentItems = ringactor.Items[string, *groupspb.Assignment]("assignments") // by member
	offsetItems     = ringactor.Items[string, *groupspb.StoredOffset]("offsets")   // by offsetName
	markItems       = ringactor.Items[string, *groupspb.Mark]("marks")             // only markName
)

// The limits.
const (
	// MaxGroups is the number of groups in a cluster, without the reserve for smaller users.
	MaxGroups = 5000
	// MaxMembers is the number of members of one group. All of them may wait for a deferred answer, of which a key can have 1,024.
	MaxMembers = 1000
	// MaxName is the size in bytes of a group's name, a member's id and an instance.
	MaxName = 255
	// MaxOffsets is the number of partitions for which one group has offsets.
	MaxOffsets = 20_000
	// MaxOffsetMetadata is the size of the text that a client stores with an offset.
	MaxOffsetMetadata = 4096
	// MinSession and MaxSession limit the session timeouts that members ask for.
	MinSession, MaxSession = time.Second, 30 * time.Minute
	// Retention is how long a group without members keeps its offsets at least, after its last member or commit (idle.go).
	Retention = 7 * 24 * time.Hour

	// maxMembersBytes limits the names and the metadata of a group's members, and maxAssignmentsBytes their assignments.
	// Together they fit into one answer.
	maxMembersBytes, maxAssignmentsBytes = 576 << 10, 384 << 10
	maxProtocols                         = 16
	// emptyRetention replaces Retention for a group without offsets. It is also the longest time that an invitation lasts.
	emptyRetention = 10 * time.Minute
)

// Code is one of Kafka's error codes. As an error, it is the definite answer of a group.
type Code int16

// The codes with which groups refuse.
const (
	UnknownTopic         Code = 3
	TooLarge             Code = 10 // a member's metadata, or the assignments
	Loading              Code = 15 // COORDINATOR_NOT_AVAILABLE, after which clients try again
	IllegalGeneration    Code = 22
	InconsistentProtocol Code = 23
	InvalidGroup         Code = 24
	UnknownMember        Code = 25
	InvalidSession       Code = 26
	Rebalancing          Code = 27
	TooManyOffsets       Code = 28
	Unsupported          Code = 35
	InvalidRequest       Code = 42
	TooManyGroups        Code = 44 // POLICY_VIOLATION
	NotEmpty             Code = 68
	NoSuchGroup          Code = 69
	MemberIDRequired     Code = 79
	GroupFull            Code = 81
	Fenced               Code = 82
	Subscribed           Code = 86
	FencedEpoch          Code = 110
	UnreleasedInstance   Code = 111
	StaleEpoch           Code = 113

	// needsResolution asks the node to repeat a heartbeat with its topics. Should it reach a client, that reads
	// COORDINATOR_LOAD_IN_PROGRESS, and tries again.
	needsResolution Code = 14
	// mustWait asks the [Client] to wait for the offsets of committed transactions, and to repeat its request. It is UNSTABLE_OFFSET_COMMIT.
	mustWait Code = 88
	// mustDeleteQueue asks the [Client] to delete a share group's delivery state first. It is FENCED_STATE_EPOCH.
	mustDeleteQueue Code = 124
)

func (c Code) Error() string {
	return fmt.Sprintf("the group has refused with Kafka's error code %d", int16(c))
}

func answerWith(c Code) *groupspb.Answer { return &groupspb.Answer{Code: int32(c)} }

// Kinds returns what a node runs if it serves Kafka's clients. Other nodes can use a [Client] without them.
func Kinds() []ringactor.Kind {
	return []ringactor.Kind{groupsKind(), trackerKind(), delivery.Kind(sharekind.Name)}
}

func groupsKind() ringactor.Kind { return groupsKindWith(new(stateCache).handle) }

func groupsKindWith(handler durable.Handler) ringactor.Kind {
	// Only joins and syncs have request ids, with which they go on waiting.
	return ringactor.Durable[*groupspb.Group](KindName, nil, ringactor.EncodedHandler(handler),
		ringactor.RequestIDRetention(time.Minute))
}

func trackerKind() ringactor.Kind {
	return ringactor.Singleton(KeeperName, actor.PropsFromProducer(func() actor.Actor { return &sessionTracker{} }))
}

// group is a group's state during one turn of its durable actor. All that a turn changes is stored together, before any
// answer leaves, and a turn that changes nothing writes nothing.
//
// Between two turns, no two members have the same id or the same instance. A group without members is in the phase
// EMPTY, and has a reminder that ends its retention. The phases JOINING and SYNCING have a reminder that ends them.
type group struct {
	*groupspb.Group
	turn *ringactor.Turn
	// index is nil unless the turn is calm (calm.go).
	index *index
}

// callerOf returns nil for a message that has no caller.
func callerOf(message proto.Message) *groupspb.Caller {
	if m, ok := message.(interface{ GetCaller() *groupspb.Caller }); ok {
		return m.GetCaller()
	}
	return nil
}

func (g group) dispatch(message proto.Message) (proto.Message, error) {
	g.enterCluster(callerOf(message).GetCluster())
	g.crossLoss(callerOf(message))
	if code := g.checkType(message); code != 0 {
		return answerWith(code), nil
	}
	switch m := message.(type) {
	case *groupspb.ShareHeartbeat:
		return g.shareHeartbeat(m), nil
	case *groupspb.OpenShare:
		return answerWith(g.openShare(m)), nil
	case *groupspb.Join:
		return g.join(m), nil
	case *groupspb.Sync:
		return g.sync(m), nil
	case *groupspb.Heartbeat:
		return answerWith(g.checkGeneration(m.Caller, groupspb.Phase_PHASE_JOINING)), nil
	case *groupspb.ConsumerHeartbeat:
		return g.consumerHeartbeat(m), nil
	case *groupspb.Leave:
		return g.leave(m.Members), nil
	case *groupspb.Expire:
		return g.expire(m.Member), nil
	case *groupspb.PhaseOver:
		g.endPhase()
	case *groupspb.Commit:
		return answerWith(g.commit(m)), nil
	case *groupspb.CheckCommit:
		code := g.checkTransaction(m)
		return &groupspb.Answer{Code: int32(code), PlainCommits: g.mark().PlainCommits}, nil
	case *ledger.Delivery:
		g.deliver(m)
		return nil, nil // the ledger's node may not know our types
	case *groupspb.ReadOffsets:
		return g.readOffsets(m), nil
	case *groupspb.DeleteOffsets:
		return g.deleteOffsets(m), nil
	case *groupspb.ForgetTopic:
		g.forgetTopic(m)
	case *groupspb.Describe:
		return g.describe(m.WithMembers), nil
	case *groupspb.Delete:
		return answerWith(g.delete(m)), nil
	case *groupspb.RetentionOver:
		g.endRetention()
	case *groupspb.DropIdle:
		return answerWith(g.dropIfIdle(m)), nil
	default:
		return nil, ringactor.Unhandled(message)
	}
	return &groupspb.Answer{}, nil
}

func (g group) exists() bool { return g.Format != 0 }

func (g group) now() int64 { return g.turn.Time().UnixMilli() }

// restartRetention begins the time after which a group without members may be deleted.
func (g group) restartRetention() {
	g.IdleSinceMs = 0
	period := emptyRetention
	switch {
	case offsetItems.Len(g.turn) > 0:
		period = Retention
	case g.isMarked():
		period = markRetention
	}
	g.turn.Remind(retentionReminder, period, &groupspb.RetentionOver{})
}

func (g group) delete(d *groupspb.Delete) Code {
	switch {
	case len(g.Members) > 0:
		return NotEmpty
	case g.isMarked() && !d.HasWaited:
		return mustWait
	case !g.exists():
		return NoSuchGroup
	case g.IsShare && !d.HasNoQueue:
		return mustDeleteQueue
	}
	g.deleteAllButMark()
	return 0
}

func (g group) describe(withMembers bool) *groupspb.Answer {
	if !g.exists() {
		return answerWith(NoSuchGroup)
	}
	a := g.summary()
	a.Owner, a.IsMarked = g.Owner, g.isMarked()
	if g.IsShare {
		a.ShareGroup = g.describeShare(withMembers)
		return a
	}
	if !withMembers {
		return a
	}
	if IsConsumerGroup(g.Group) {
		a.ConsumerGroup = proto.CloneOf(g.Group)
		return a
	}
	for _, m := range g.Members {
		view := &groupspb.MemberView{Id: m.Id, Instance: m.Instance, Client: m.Client, Host: m.Host}
		if g.Phase == groupspb.Phase_PHASE_STABLE {
			view.Metadata, view.Assignment = g.metadataOf(m), g.assignmentOf(m)
		}
		a.Members = append(a.Members, view)
	}
	return a
}

func (g group) summary() *groupspb.Answer {
	return &groupspb.Answer{Phase: g.Phase, Generation: g.Generation, ProtocolType: g.ProtocolType, Protocol: g.Protocol, Leader: g.Leader}
}
