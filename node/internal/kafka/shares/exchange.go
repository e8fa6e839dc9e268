package shares

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// entryBytes is the size of a partition's entry in an answer, without its records.
const entryBytes = 48

var (
	errUnknownID = errcode.Refuse(kerr.UnknownTopicID, "no topic has this id")
	errNotHeld   = errcode.Refuse(kerr.InvalidRecordState, "the member doesn't hold all of these records: a lock has ended, or they are acknowledged")
	errNoRenews  = errcode.Refuse(kerr.InvalidRecordState, "the group's settings don't allow renewing a lock")
	errNoGroup   = errcode.Refuse(kerr.UnknownTopicOrPartition, "there is no share group with this name: join it first")
	errNoAnswer  = errcode.Refuse(kerr.RequestTimedOut, "the acknowledgements may have taken effect")
)

// exchange is one ShareFetch or ShareAcknowledge. It holds the lock of its session.
type exchange struct {
	*session
	*wire.Call
	entries map[place]*entry
	// order has the entries in the order in which they were made.
	order []*entry
	// acks are those that the next poll sends, and acked has their entries.
	acks  []delivery.Acks
	acked []*entry
	// names has the names of all topics by their ids, once one was needed. isConfirmed means that the majority has listed them.
	names       map[[16]byte]string
	isConfirmed bool
	// size is the size of the records in the answer.
	size int
}

// place is a partition as requests name it.
type place struct {
	id        [16]byte
	partition int32
}

// entry is what an answer says about one partition.
type entry struct {
	place
	fetchErr, ackErr error
	hasAcks          bool
	batches          []byte
	acquired         []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
}

func (x *exchange) entryOf(at place) *entry {
	e := x.entries[at]
	if e == nil {
		e = &entry{place: at}
		if x.entries == nil {
			x.entries = map[place]*entry{}
		}
		x.entries[at] = e
		x.order = append(x.order, e)
	}
	return e
}

// nameOf resolves the id of a topic. Only the metadata's majority says that none has it.
func (x *exchange) nameOf(id [16]byte) (string, error) {
	if t := x.topics[id]; t != nil && t.key.Topic != "" {
		return t.key.Topic, nil
	}
	if x.names == nil {
		x.names = map[[16]byte]string{}
		for t := range x.Brokers.Current().State.Topics() {
			x.names[[16]byte(t.Id)] = t.Name
		}
	}
	if x.names[id] == "" && !x.isConfirmed {
		ctx, cancel := context.WithTimeout(x.Ctx, stepTimeout)
		defer cancel()
		s, err := x.Topics.Confirmed(ctx)
		if err != nil {
			return "", kerr.NotLeaderForPartition
		}
		x.isConfirmed = true
		for t := range s.Logs(everybody{}) {
			x.names[[16]byte(t.Id)] = t.Name
		}
	}
	if x.names[id] == "" {
		return "", errUnknownID
	}
	return x.names[id], nil
}

// everybody is a viewer who sees all topics. The client's role is checked once a topic has its name.
type everybody struct{}

func (everybody) CheckSignedIn() error         { return nil }
func (everybody) MayDescribeTopic(string) bool { return true }

// lookUp returns a lookup for the partitions of a topic, which fails unless the client may consume it.
func (x *exchange) lookUp(id [16]byte) *cluster.Lookup {
	l := &cluster.Lookup{Topics: x.Topics}
	l.Name, l.Err = x.nameOf(id)
	if l.Err == nil && !x.Principal.Role.MayConsume(l.Name) {
		l.Err = x.CheckConsume(l.Name)
	}
	return l
}

// keyOf returns an error that has Kafka's code unless the partition exists.
func (x *exchange) keyOf(l *cluster.Lookup, at place) (topic.Key, error) {
	t, err := l.Find(x.Ctx, at.partition)
	switch _, hasCode := errors.AsType[*kerr.Error](err); {
	case t != nil && cluster.UUIDOf(t.ID) != at.id, errors.Is(err, cluster.ErrNoTopic):
		return topic.Key{}, errUnknownID
	case err == nil:
		return t.Key(at.partition), nil
	case !hasCode:
		return topic.Key{}, kerr.NotLeaderForPartition
	}
	return topic.Key{}, err
}

// joinGroup returns the error for all partitions if the session can't have a member.
func (x *exchange) joinGroup() error {
	ctx, cancel := context.WithTimeout(x.Awake, stepTimeout)
	defer cancel()
	switch err := x.join(ctx); {
	case err == nil:
		return nil
	case errors.Is(err, kafkagroups.NoSuchGroup), errors.Is(err, kafkagroups.InvalidGroup):
		return errNoGroup
	}
	return kerr.NotLeaderForPartition
}

// addAcks prepares the acknowledgements of a request for the next poll.
func (x *exchange) addAcks(topics []kmsg.ShareFetchRequestTopic, mayRenew bool, groupErr error) {
	for _, t := range topics {
		var l *cluster.Lookup
		for _, p := range t.Partitions {
			if len(p.AcknowledgementBatches) == 0 {
				continue
			}
			if l == nil {
				l = x.lookUp(t.TopicID)
			}
			e := x.entryOf(place{t.TopicID, p.Partition})
			if e.hasAcks {
				x.dropAcks(e)
				e.ackErr = invalid("the request acknowledges records of this partition twice")
				continue
			}
			e.hasAcks = true
			acks, malformed := parseAcks(p.AcknowledgementBatches, mayRenew)
			key, err := x.keyOf(l, e.place)
			e.ackErr = cmp.Or(malformed, err, groupErr)
			isRenewal := func(a delivery.Ack) bool { return a.Outcome == delivery.Renew }
			if e.ackErr == nil && slices.ContainsFunc(acks, isRenewal) && x.member.Rules().RefusesRenews {
				e.ackErr = errNoRenews
			}
			if e.ackErr == nil {
				x.acks = append(x.acks, delivery.Acks{Key: key, Acks: acks})
				x.acked = append(x.acked, e)
			}
		}
	}
}

func (x *exchange) dropAcks(e *entry) {
	if e.ackErr == nil {
		i := slices.Index(x.acked, e)
		x.acks, x.acked = slices.Delete(x.acks, i, i+1), slices.Delete(x.acked, i, i+1)
	}
}

// review checks the session's topics against the client's role and the metadata, as they are now. It gives the partitions
// that can't be read an error, and reports whether any can. A topic without such partitions costs one lookup.
func (x *exchange) review(groupErr error) (isAnyLive bool, _ error) {
	for id, t := range x.topics {
		l := x.lookUp(id)
		t.key.Topic = l.Name
		topicErr := groupErr
		if x.IsRedirecting() {
			topicErr = errcode.ErrRedirected
		}
		if _, err := x.keyOf(l, place{id, 0}); err != nil {
			topicErr = err
		}
		if topicErr != nil {
			x.suspendAll(t)
		}
		for partition := range t.unready {
			err := topicErr
			if err == nil {
				_, err = x.keyOf(l, place{id, partition})
			}
			if err == nil {
				err = x.activate(t, partition)
			}
			if isLimit(err) {
				return false, err
			}
			if e := x.entries[place{id, partition}]; e != nil || err != nil {
				x.entryOf(place{id, partition}).fetchErr = err
			}
		}
		isAnyLive = isAnyLive || len(t.live) > 0
	}
	return isAnyLive, nil
}

// poll sends the acknowledgements, and adds up to so many records to the answer. If the node has no memory for them,
// it returns them to the queue, and says how much it would have needed.
func (x *exchange) poll(count, bytes int) (neededBytes int) {
	if len(x.acks) == 0 && count == 0 {
		return 0
	}
	ctx, cancel := context.WithTimeout(x.Awake, stepTimeout)
	defer cancel()
	results := x.member.Poll(ctx, delivery.Request{Acks: x.acks, Records: count, Bytes: bytes, AllowsSuspect: true})
	for i, e := range x.acked {
		switch {
		case results[i].Err != nil:
			e.ackErr = errNoAnswer
		case results[i].IsAhead:
			e.ackErr = invalid("the group hasn't handed out all of these offsets")
		case len(results[i].Refused) > 0:
			e.ackErr = errNotHeld
		}
	}
	x.acks, x.acked = nil, nil

	size := 0
	for i := range results {
		for _, r := range results[i].Records {
			size += delivery.Size(r.Event)
		}
	}
	if size == 0 {
		return 0
	}
	neededBytes = 2 * buffers.Cost(size) // encoding the answer copies the records
	hasRoom := neededBytes <= budget.Allowance || x.AnswerMemory.TryGrow(neededBytes)
	if !hasRoom || x.connection.Err() != nil {
		x.giveBack(results)
		return neededBytes
	}
	for i := range results {
		x.addRecords(&results[i])
	}
	return 0
}

// giveBack returns records that the client won't see, so that their attempts don't count.
func (x *exchange) giveBack(results []delivery.Result) {
	var all []delivery.Acks
	for i := range results {
		back := delivery.Acks{Key: results[i].Key}
		for _, r := range results[i].Records {
			back.Acks = appendAck(back.Acks, delivery.Ack{From: r.Offset, To: r.Offset + 1, Outcome: delivery.Return})
		}
		if len(back.Acks) > 0 {
			all = append(all, back)
		}
	}
	ctx, cancel := context.WithTimeout(x.Awake, stepTimeout)
	defer cancel()
	x.member.Poll(ctx, delivery.Request{Acks: all}) // if it fails, the records return when their locks end
}

func (x *exchange) addRecords(result *delivery.Result) {
	if len(result.Records) == 0 {
		return
	}
	e := x.entryOf(place{cluster.UUIDOf(result.Key.TopicID), int32(result.Key.Partition)})
	events := make([]topiclog.Event, len(result.Records))
	for i, r := range result.Records {
		events[i] = *r.Event
		offset, attempt := int64(r.Offset), int16(r.Attempt)
		if last := len(e.acquired) - 1; last >= 0 && e.acquired[last].LastOffset == offset-1 && e.acquired[last].DeliveryCount == attempt {
			e.acquired[last].LastOffset = offset
		} else {
			run := kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{FirstOffset: offset, LastOffset: offset, DeliveryCount: attempt}
			e.acquired = append(e.acquired, run)
		}
	}
	const unlimited = 1 << 30
	e.batches, _ = records.EncodeEvents(events, unlimited)
	x.size += len(e.batches)
	x.AnswerParts = append(x.AnswerParts, e.batches)
	x.Meters.FetchedRecords.Add(uint64(len(events)))
}

// byTopic returns the entries, with those of each topic together.
func (x *exchange) byTopic() (topics [][]*entry) {
	places := map[[16]byte]int{}
	for _, e := range x.order {
		i, isKnown := places[e.id]
		if !isKnown {
			i = len(topics)
			places[e.id] = i
			topics = append(topics, nil)
		}
		topics[i] = append(topics[i], e)
	}
	x.AnswerSize = x.size + (len(x.order)+len(topics)+1)*entryBytes
	return topics
}

// lockMillis returns how long the group's members hold a record.
func (x *exchange) lockMillis() int32 {
	if x.member == nil {
		return int32(kafkagroups.ShareRules(nil).Lock.Milliseconds())
	}
	return int32(x.member.Rules().Lock.Milliseconds())
}
