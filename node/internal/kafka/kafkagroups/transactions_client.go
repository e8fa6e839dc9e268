package kafkagroups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// MaxTransactionOffsets is for how many partitions one transaction may have offsets.
	MaxTransactionOffsets = 2400

	// A request that waits for deliveries asks the ledger again after a pause that doubles between these two.
	minDeliveryPause, maxDeliveryPause = 2 * time.Millisecond, 200 * time.Millisecond
)

// ReceiverOf returns the name by which the ledger knows a group.
func ReceiverOf(group string) *ledger.Receiver { return &ledger.Receiver{Kind: KindName, Key: group} }

// A Transaction names the open transaction of a producer.
type Transaction struct {
	ID       string
	Producer *ledger.Identity
	// MayAdd means that the producer needn't have added the group to the transaction, nor have begun it (KIP-890).
	// Such a producer also gets a new epoch for each transaction.
	MayAdd bool
}

// CommitInTransaction stores offsets that the group gets if the transaction commits. The caller has checked what it must for
// [Client.Commit]. An error can also be a [ledger.Refusal]. If the group refuses, the transaction can only be aborted.
//
// The member is checked again after the offsets are stored. Say that it loses its partition meanwhile. If the check still passes,
// the next owner reads its offsets later, finds the parcel, and waits for the transaction. Otherwise the transaction is doomed.
func (c *Client) CommitInTransaction(ctx context.Context, group string, who *groupspb.Caller, tx Transaction, topics ...*groupspb.TopicOffsets) error {
	if !ValidName(group) {
		return InvalidGroup
	}
	join := func(m *ledger.Join) error {
		m.Id = tx.ID
		m.Identity = tx.Producer
		m.MayAdd = tx.MayAdd
		m.KeepsEpoch = !tx.MayAdd
		m.Receiver = ReceiverOf(group)
		_, err := c.ledger(c.system).Join(ctx, m)
		return err
	}
	check := &groupspb.CheckCommit{Caller: who, Topics: topics, Owner: c.user, WantsOrder: true}
	plainCommits, err := c.checkTransaction(ctx, group, check)
	var offsets *ledger.Join
	if err == nil {
		offsets, err = encodeOffsets(check, plainCommits)
	}
	if err == nil {
		err = join(offsets)
	}
	if err == nil {
		_, err = c.checkTransaction(ctx, group, check)
	}
	// Even a refusal by the first check dooms, because an earlier attempt of this request may have stored the offsets.
	if _, isRefused := errors.AsType[Code](err); isRefused {
		if failure := join(&ledger.Join{Doom: true}); failure != nil {
			return failure
		}
	}
	return err
}

func countOffsets(topics []*groupspb.TopicOffsets) (count int) {
	for _, t := range topics {
		count += len(t.Offsets)
	}
	return count
}

// encodeOffsets returns a Join with an entry for each partition.
func encodeOffsets(check *groupspb.CheckCommit, plainCommits uint64) (*ledger.Join, error) {
	join, owner := &ledger.Join{}, check.Owner
	for _, t := range check.Topics {
		for _, o := range t.Offsets {
			one := &groupspb.TopicOffsets{Topic: t.Topic, TopicId: t.TopicId, Offsets: []*groupspb.Offset{o}}
			value, err := proto.Marshal(&groupspb.TransactionalOffsets{
				Topics: []*groupspb.TopicOffsets{one}, Owner: owner, PlainCommits: plainCommits,
			})
			if err != nil {
				return nil, err
			}
			join.Entries = append(join.Entries, &ledger.Entry{Key: offsetName(t.Topic, o.Partition), Value: value})
			owner = "" // one entry is enough to bring it
		}
	}
	return join, nil
}

// checkTransaction returns the count of the group's mark.
func (c *Client) checkTransaction(ctx context.Context, group string, check *groupspb.CheckCommit) (plainCommits uint64, err error) {
	if err := checkCaller(group, check.Caller); err != nil {
		return 0, err
	}
	if countOffsets(check.Topics) > MaxTransactionOffsets || proto.Size(check) > ledger.MaxMessageBytes {
		return 0, TooManyOffsets
	}
	err = c.creating(ctx, group, func(mayCreate bool) error {
		attempt := proto.CloneOf(check)
		attempt.MayCreate = mayCreate
		answer, err := c.ask(ctx, group, attempt)
		plainCommits = answer.GetPlainCommits()
		return err
	})
	return plainCommits, err
}

func (c *Client) parcels(ctx context.Context, group string) ([]*ledger.Parcel, error) {
	return c.ledger(c.system).Parcels(ctx, ReceiverOf(group))
}

// askAfterDeliveries sends a request that changes offsets. If the group is marked, it waits for the deliveries first.
func (c *Client) askAfterDeliveries(ctx context.Context, group string, request func(hasWaited bool) proto.Message) (*groupspb.Answer, error) {
	if a, err := c.ask(ctx, group, request(false)); !errors.Is(err, mustWait) {
		return a, err
	}
	if err := c.awaitDeliveries(ctx, group); err != nil {
		return nil, err
	}
	return c.ask(ctx, group, request(true))
}

// awaitDeliveries returns once the group has the offsets of all transactions that had committed before the call.
func (c *Client) awaitDeliveries(ctx context.Context, group string) error {
	env := actors.EnvOf(c.system.Root)
	deadline := env.Boot() + requestTimeout
	parcels, err := c.parcels(ctx, group)
	var last uint64
	for _, p := range parcels {
		last = max(last, p.Commit)
	}
	isAwaited := func(p *ledger.Parcel) bool { return p.Commit != 0 && p.Commit <= last }
	for pause := minDeliveryPause; err == nil && slices.ContainsFunc(parcels, isAwaited); pause = min(2*pause, maxDeliveryPause) {
		if env.Boot() >= deadline || live.Sleep(ctx, c.system, pause) != nil {
			return fmt.Errorf("%w: the offsets of a committed transaction haven't reached the group yet", ringactor.ErrUnavailable)
		}
		parcels, err = c.parcels(ctx, group)
	}
	return err
}

// Unstable is the set of partitions for which open transactions have offsets.
type Unstable offsetSet

// Has reports whether a partition is in the set.
func (u Unstable) Has(topic string, partition int32) bool {
	return len(u) > 0 && u[offsetName(topic, partition)].offset != nil
}

var errMarked = errors.New("the group is marked")

// CurrentOffsets is like [Client.Offsets], but includes the offsets of all transactions that had committed before the call.
// If a wanted topic lists partitions, its other offsets may be missing or out of date.
//
// The ledger keeps a parcel until the group has it. So we read the ledger first, and find each offset in one of the two.
func (c *Client) CurrentOffsets(ctx context.Context, group string, wanted []*groupspb.TopicPartitions,
	visit func(*groupspb.TopicOffsets) error,
) (Unstable, error) {
	err := c.readOffsets(ctx, group, wanted, visit, func(from string, page *groupspb.Answer) error {
		if page.IsMarked && from == "" { // a later mark belongs to a transaction that is younger than this call
			return errMarked
		}
		return nil
	})
	if !errors.Is(err, errMarked) {
		return nil, err
	}
	parcels, err := c.parcels(ctx, group)
	if err != nil {
		return nil, err
	}
	open, travelling := offsetSet{}, offsetSet{}
	for _, p := range parcels {
		for _, offsets := range decodeOffsets(p.Messages, p.Entries) {
			if p.Commit == 0 {
				open.add(offsets.Topics)
			} else {
				travelling.add(offsets.Topics)
			}
		}
	}
	return Unstable(open), c.readOffsets(ctx, group, wanted, visit, func(from string, page *groupspb.Answer) error {
		page.Topics = travelling.over(page.Topics, from, page.Next)
		return nil
	})
}

// An offsetSet has offsets by their names.
type offsetSet map[string]placedOffset

type placedOffset struct {
	topic, topicID string
	offset         *groupspb.Offset
}

// add replaces the earlier offsets of the same partitions.
func (s offsetSet) add(topics []*groupspb.TopicOffsets) {
	for _, t := range topics {
		for _, o := range t.Offsets {
			s.put(offsetName(t.Topic, o.Partition), placedOffset{t.Topic, t.TopicId, o})
		}
	}
}

func (s offsetSet) put(name string, o placedOffset) {
	if replaces(o.offset.Order, s[name].offset.GetOrder()) {
		s[name] = o
	}
}

// over lays the set over a page that has the names from one up to another, or to the end if next is empty.
func (s offsetSet) over(page []*groupspb.TopicOffsets, from, next string) (merged []*groupspb.TopicOffsets) {
	if len(s) == 0 {
		return page
	}
	all := offsetSet{}
	all.add(page)
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if name >= from && (next == "" || name < next) {
			all.put(name, s[name])
		}
	}
	var last *groupspb.TopicOffsets
	for _, name := range slices.Sorted(maps.Keys(all)) {
		o := all[name]
		if last == nil || last.Topic != o.topic || last.TopicId != o.topicID {
			last = &groupspb.TopicOffsets{Topic: o.topic, TopicId: o.topicID}
			merged = append(merged, last)
		}
		last.Offsets = append(last.Offsets, o.offset)
	}
	return merged
}
