package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// stagedLedger has the parcels of the group "billing", and delivers them only when a test says so.
type stagedLedger struct {
	ledger.Client
	parcels  []*ledger.Parcel
	isDoomed bool
	// onJoin and onRead run after a message was stored, and after the parcels were read. Either may be nil.
	onJoin, onRead func()
	// outage is the error for all requests, or nil.
	outage error
	sent   uint64
}

func (l *stagedLedger) Join(_ context.Context, j *ledger.Join) (uint64, error) {
	l.isDoomed = l.isDoomed || j.Doom
	if j.Entries != nil {
		l.sent++
		for _, e := range j.Entries {
			e.Key, e.Sent = "", l.sent
		}
		l.parcels = append(l.parcels, &ledger.Parcel{Entries: j.Entries})
		if l.onJoin != nil {
			l.onJoin()
		}
	}
	return 1, l.outage
}

func (l *stagedLedger) Parcels(context.Context, *ledger.Receiver) ([]*ledger.Parcel, error) {
	parcels := slices.Clone(l.parcels)
	if l.onRead != nil {
		l.onRead()
	}
	return parcels, l.outage
}

// stage is a client whose group is real, and whose ledger is staged.
type stage struct {
	alone
	*stagedLedger
	client *kafkagroups.Client
}

func onStage(t *testing.T, test func(stage)) {
	synctest.Test(t, func(t *testing.T) {
		system := live.NewSystem().ActorSystem
		s := stage{alone: newAlone(t), stagedLedger: &stagedLedger{}}
		s.client = kafkagroups.NewClient(system).WithLedger(s.stagedLedger)
		mockKind(system, kafkagroups.KeeperName, func(ctx actor.Context) {
			if _, ok := called[proto.Message](ctx); ok {
				ctx.Respond(&groupspb.Answer{})
			}
		})
		mockKind(system, kafkagroups.KindName, func(ctx actor.Context) {
			if message, ok := called[proto.Message](ctx); ok {
				a, err := ringactor.Request[*groupspb.Answer](t.Context(), s.Harness, s.kind, "billing", message)
				if err != nil {
					t.Errorf("%T: %v", message, err)
				}
				ctx.Respond(a)
			}
		})
		defer func() { <-time.After(time.Minute) }() // the actors' workers end
		test(s)
	})
}

func (s stage) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s stage) send(who *groupspb.Caller, topics ...*groupspb.TopicOffsets) error {
	return s.client.CommitInTransaction(s.t.Context(), "billing", who, kafkagroups.Transaction{ID: "shop"}, topics...)
}

// sendAndCommit leaves the offsets on their way.
func (s stage) sendAndCommit(topics ...*groupspb.TopicOffsets) {
	s.t.Helper()
	s.must(s.send(outsider, topics...))
	s.parcels[len(s.parcels)-1].Commit = uint64(len(s.parcels))
}

func (s stage) deliver() {
	s.t.Helper()
	d := &ledger.Delivery{}
	for _, p := range s.parcels {
		d.Messages = append(d.Messages, p.Messages...)
		d.Entries = append(d.Entries, p.Entries...)
	}
	if s.parcels = nil; len(d.Messages)+len(d.Entries) > 0 {
		_, err := ringactor.Request[*emptypb.Empty](s.t.Context(), s.Harness, s.kind, "billing", d)
		s.must(err)
	}
}

// current lists the offsets as topic/partition=offset.
func (s stage) current(topics ...string) (string, kafkagroups.Unstable) {
	s.t.Helper()
	var all []string
	var wanted []*groupspb.TopicPartitions
	for _, name := range topics {
		wanted = append(wanted, &groupspb.TopicPartitions{Topic: name})
	}
	unstable, err := s.client.CurrentOffsets(s.t.Context(), "billing", wanted, func(t *groupspb.TopicOffsets) error {
		for _, o := range t.Offsets {
			all = append(all, fmt.Sprintf("%s/%d=%d", t.Topic, o.Partition, o.Offset))
		}
		return nil
	})
	s.must(err)
	return strings.Join(all, " "), unstable
}

func (s stage) expectCurrent(want string, topics ...string) {
	s.t.Helper()
	if got, _ := s.current(topics...); got != want {
		s.t.Errorf("the offsets are %.200q, want %.200q", got, want)
	}
}

func inTopic(name string, offsets *groupspb.TopicOffsets) *groupspb.TopicOffsets {
	offsets.Topic = name
	return offsets
}

// manyOffsets has the partitions from one up to another, each with so many bytes of metadata.
func manyOffsets(name string, from, to int32, offset int64, metadata int) *groupspb.TopicOffsets {
	t := &groupspb.TopicOffsets{Topic: name, TopicId: strings.Repeat("1d", 16)}
	for p := from; p < to; p++ {
		t.Offsets = append(t.Offsets, &groupspb.Offset{Partition: p, Offset: offset, Metadata: make([]byte, metadata), Epoch: 1 << 60})
	}
	return t
}

func TestGroupWithoutTransactionsNeverAsksTheLedger(t *testing.T) {
	onStage(t, func(s stage) {
		ctx := s.t.Context()
		s.outage = errors.New("the ledger is down")
		s.must(s.client.Commit(ctx, "billing", outsider, offsetsAt(0, 5), offsetsAt(1, 6)))
		_, err := s.client.DeleteOffsets(ctx, "billing", &groupspb.TopicPartitions{Topic: "orders", Partitions: []int32{1}})
		s.must(err)
		s.expectCurrent("orders/0=5")
		s.must(s.client.Delete(ctx, "billing"))

		_ = s.send(outsider, offsetsAt(0, 7)) // the ledger may have stored it
		if _, err := s.client.CurrentOffsets(ctx, "billing", nil, nil); !errors.Is(err, s.outage) {
			s.t.Errorf("a marked group answers without the ledger: %v", err)
		}
	})
}

func TestOffsetsOnTheirWayAreVisible(t *testing.T) {
	onStage(t, func(s stage) {
		s.commit(outsider, 0, offsetsAt(0, 1), offsetsAt(2, 1))
		s.sendAndCommit(offsetsAt(0, 5), inTopic("audit", offsetsAt(0, 5)))
		s.sendAndCommit(offsetsAt(0, 6), offsetsAt(1, 6), inTopic("stock", offsetsAt(3, 6)))
		s.must(s.send(outsider, offsetsAt(2, 7), offsetsAt(4, 7)))
		const want = "audit/0=5 orders/0=6 orders/1=6 orders/2=1 stock/3=6"
		s.expectCurrent(want)
		s.expectCurrent("stock/3=6", "stock")
		if _, unstable := s.current(); !unstable.Has("orders", 2) || !unstable.Has("orders", 4) || len(unstable) != 2 {
			s.t.Errorf("these are unstable: %v", unstable)
		}
		// They arrive between the read of the ledger and that of the group.
		s.parcels, s.onRead = s.parcels[:2], s.deliver
		s.expectCurrent(want)
		s.expectCurrent(want)
	})
}

func TestOffsetsOnTheirWayAppearOnceInSeveralPages(t *testing.T) {
	onStage(t, func(s stage) {
		s.commit(outsider, 0, manyOffsets("orders", 0, 200, 1, kafkagroups.MaxOffsetMetadata))
		s.sendAndCommit(manyOffsets("orders", 100, 300, 2, 0))
		var want []string
		for p := range 300 {
			want = append(want, fmt.Sprintf("orders/%d=%d", p, 1+min(p/100, 1)))
		}
		s.expectCurrent(strings.Join(want, " "))
	})
}

func TestChangesWaitForOffsetsOnTheirWay(t *testing.T) {
	for want, change := range map[string]func(context.Context, *kafkagroups.Client) error{
		"orders/0=3 orders/1=7": func(ctx context.Context, c *kafkagroups.Client) error {
			return c.Commit(ctx, "billing", outsider, offsetsAt(0, 3))
		},
		"orders/1=7": func(ctx context.Context, c *kafkagroups.Client) error {
			_, err := c.DeleteOffsets(ctx, "billing", &groupspb.TopicPartitions{Topic: "orders", Partitions: []int32{0}})
			return err
		},
		"": func(ctx context.Context, c *kafkagroups.Client) error { return c.Delete(ctx, "billing") },
	} {
		onStage(t, func(s stage) {
			s.sendAndCommit(offsetsAt(0, 7), offsetsAt(1, 7))
			if err := change(s.t.Context(), s.client); !errors.Is(err, ringactor.ErrUnavailable) {
				s.t.Errorf("while the delivery hangs, the change ends with %v", err)
			}
			reads := 0
			s.onRead = func() {
				if reads++; reads == 3 {
					s.deliver()
				}
			}
			s.must(change(s.t.Context(), s.client))
			s.deliver()
			s.expectCurrent(want)
		})
	}
}

func TestOffsetThatWasSentLastWins(t *testing.T) {
	onStage(t, func(s stage) {
		commitPlainly := func(offsets *groupspb.TopicOffsets) {
			s.must(s.client.Commit(s.t.Context(), "billing", outsider, offsets))
		}
		s.must(s.send(outsider, offsetsAt(0, 5), offsetsAt(1, 5), offsetsAt(2, 5)))
		commitPlainly(offsetsAt(0, 9))
		commitPlainly(offsetsAt(3, 9))
		s.must(s.send(outsider, offsetsAt(1, 7), offsetsAt(3, 7)))
		slices.Reverse(s.parcels) // the second transaction commits first
		for i, p := range s.parcels {
			p.Commit = uint64(i + 1)
		}
		const want = "orders/0=9 orders/1=7 orders/2=5 orders/3=7"
		s.expectCurrent(want)
		s.deliver()
		s.expectCurrent(want)
	})
}

func TestOffsetsGoOnThroughTheUpgrade(t *testing.T) {
	onStage(t, func(s stage) {
		// Format 1 of the ledger has one message with all offsets, and no order.
		s.sendAndCommit(offsetsAt(0, 1), offsetsAt(1, 1))
		message, err := proto.Marshal(&groupspb.TransactionalOffsets{Topics: []*groupspb.TopicOffsets{offsetsAt(0, 1), offsetsAt(1, 1)}})
		s.must(err)
		s.parcels[0].Messages, s.parcels[0].Entries = [][]byte{message}, nil
		s.sendAndCommit(offsetsAt(1, 2))
		s.expectCurrent("orders/0=1 orders/1=2")
		s.deliver()
		s.expectCurrent("orders/0=1 orders/1=2")
	})
}

func TestMemberThatLeavesWhileItsOffsetsAreStoredDoomsTheTransaction(t *testing.T) {
	onStage(t, func(s stage) {
		ann := s.settle("ann", "")
		s.must(s.send(ann, offsetsAt(0, 5)))
		s.onJoin = func() { s.expect(&groupspb.Leave{Members: []*groupspb.Caller{ann}}, 0) }
		if s.isDoomed {
			s.t.Error("a member's offsets doom")
		}
		if err := s.send(ann, offsetsAt(0, 6)); !errors.Is(err, kafkagroups.UnknownMember) || !s.isDoomed {
			s.t.Errorf("the error is %v, and the transaction is doomed: %t", err, s.isDoomed)
		}
	})
}

func TestMarkOutlastsTheLongestTransaction(t *testing.T) {
	for name, meanwhile := range map[string]func(stage){
		"an empty group":  func(stage) {},
		"a deleted group": func(s stage) { s.must(s.client.Delete(s.t.Context(), "billing")) },
		"a group whose member leaves": func(s stage) {
			s.expect(&groupspb.Leave{Members: []*groupspb.Caller{s.settle("ann", "")}}, 0)
		},
	} {
		onStage(t, func(s stage) {
			isMarked := func() bool { return s.expect(&groupspb.ReadOffsets{}, 0).IsMarked }
			s.must(s.send(outsider, offsetsAt(0, 5)))
			s.Advance(time.Hour - time.Second) // the second transaction doesn't renew the mark yet
			s.must(s.send(outsider, offsetsAt(0, 5)))
			meanwhile(s)
			if s.Advance(ledger.MaxTimeout + time.Minute); !isMarked() {
				s.t.Errorf("%s has lost its mark", name)
			}
			if s.Advance(2 * time.Hour); isMarked() {
				s.t.Errorf("%s stays", name)
			}
		})
	}
}

func TestTransactionRestartsTheRetention(t *testing.T) {
	onStage(t, func(s stage) {
		s.commit(outsider, 0, offsetsAt(0, 1))
		s.Advance(kafkagroups.Retention - time.Second)
		s.sendAndCommit(offsetsAt(1, 2))
		s.Advance(ledger.MaxTimeout)
		s.expectCurrent("orders/0=1 orders/1=2")
	})
}

func TestFullGroupRefusesBeforeTheCommitAndNeverAfterIt(t *testing.T) {
	onStage(t, func(s stage) {
		s.commit(outsider, 0, manyOffsets("orders", 0, kafkagroups.MaxOffsets-1, 1, 0))
		if err := s.send(outsider, manyOffsets("stock", 0, 2, 1, 0)); !errors.Is(err, kafkagroups.TooManyOffsets) || len(s.parcels) > 0 {
			s.t.Errorf("two more offsets get %v, and %d parcels", err, len(s.parcels))
		}
		s.sendAndCommit(manyOffsets("stock", 0, 1, 1, 0))
		s.sendAndCommit(manyOffsets("stock", 1, 2, 1, 0))
		s.deliver()
		s.must(s.client.Commit(s.t.Context(), "billing", outsider, manyOffsets("stock", 0, 1, 2, 0)))
		s.expectCurrent("stock/0=2 stock/1=1", "stock")
	})
}

// It replaces as many offsets as the ledger lets through, and each of those is as large as it can be.
func TestLargestDeliveryFitsIntoATurn(t *testing.T) {
	onStage(t, func(s stage) {
		const step, count = 200, ledger.MaxReceiverBytes / ledger.MinEntryBytes
		name := strings.Repeat("x", 140) // a longer name makes an entry count more
		for p := int32(0); p < count; p += step {
			s.commit(outsider, 0, manyOffsets(name, p, p+step, 1<<60, kafkagroups.MaxOffsetMetadata))
		}
		s.sendAndCommit(manyOffsets(name, 0, count/2, 2, 0))
		s.sendAndCommit(manyOffsets(name, count/2, count, 2, 0))
		s.deliver()
		if got, _ := s.current(); strings.Count(got, "=2") != count {
			s.t.Errorf("%d offsets have arrived", strings.Count(got, "=2"))
		}
	})
}
