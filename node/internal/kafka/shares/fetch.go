package shares

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

const (
	maxFetchBytes   = 4 << 20
	maxFetchRecords = maxAcks
	maxFetchWait    = 30 * time.Second
	// A request waits up to loadPatience longer than it wants to while the node loads a partition, and looks every
	// loadPause. A client that never waits would otherwise never get a record.
	loadPatience, loadPause = time.Second, 2 * time.Millisecond
)

// Fetch serves versions 1 and 2 of ShareFetch. Version 2 can renew locks (KIP-1222), and limit the records strictly (KIP-1206).
//
// In Kafka a partition's leader applies the acknowledgements, and then locks whole batches for the member. It waits until
// it has min_bytes or until max_wait has passed. The request's session remembers the partitions.
//
// We differ in these points:
//   - Any node serves any partition.
//   - max_records is always a strict limit, and min_bytes and the size of batches are ignored. Records aren't compressed.
//   - If several members read a partition through this node, each gets only a part of its backlog at a time.
//   - A record in its last two attempts comes alone, and a released one comes after a backoff.
//   - A lock ends only when another request takes its record, so a late acknowledgement counts until then.
func (h *Handlers) Fetch(c *wire.Call, r *kmsg.ShareFetchRequest, out *kmsg.ShareFetchResponse) {
	x, err := h.beginFetch(c, r)
	if err == nil {
		defer x.session.mu.Unlock()
		err = x.fetch(r)
	}
	if isLimit(err) { // the client would otherwise open its next session at once
		realtime.Sleep(c.Ctx, min(time.Duration(r.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = groupCode(err, kerr.ShareSessionNotFound), messageOf(err)
		return
	}
	out.AcquisitionLockTimeoutMillis = x.lockMillis()
	for _, entries := range x.byTopic() {
		t := kmsg.ShareFetchResponseTopic{TopicID: entries[0].id}
		for _, e := range entries {
			p := kmsg.ShareFetchResponseTopicPartition{
				Partition: e.partition, Records: e.batches, AcquiredRecords: e.acquired,
				ErrorCode: groupCode(e.fetchErr, kerr.NotLeaderForPartition), ErrorMessage: messageOf(e.fetchErr),
				AcknowledgeErrorCode: groupCode(e.ackErr, kerr.RequestTimedOut), AcknowledgeErrorMessage: messageOf(e.ackErr),
			}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = -1, -1
			if p.Records == nil {
				p.Records = []byte{}
			}
			t.Partitions = append(t.Partitions, p)
		}
		out.Topics = append(out.Topics, t)
	}
	if r.ShareSessionEpoch == closeEpoch {
		x.close()
	}
}

func (h *Handlers) beginFetch(c *wire.Call, r *kmsg.ShareFetchRequest) (*exchange, error) {
	if err := checkSender(c, r.GroupID, r.MemberID); err != nil {
		return nil, err
	}
	hasAcks := slices.ContainsFunc(r.Topics, func(t kmsg.ShareFetchRequestTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.ShareFetchRequestTopicPartition) bool {
			return len(p.AcknowledgementBatches) > 0
		})
	})
	const lastMode = 1 // record_limit
	switch {
	case r.MaxRecords < 0 || r.ShareAcquireMode < 0 || r.ShareAcquireMode > lastMode:
		return nil, invalid("max_records is negative, or the acquire mode is unknown")
	case r.IsRenewAck && (r.MaxBytes != 0 || r.MinBytes != 0 || r.MaxRecords != 0 || r.MaxWaitMillis != 0):
		return nil, invalid("a request that renews locks can't ask for records")
	case r.ShareSessionEpoch == openEpoch && hasAcks:
		return nil, invalid("the first request of a session can't acknowledge records")
	}
	s, err := h.sessionFor(c, *r.GroupID, *r.MemberID, r.ShareSessionEpoch)
	if err != nil {
		return nil, err
	}
	return &exchange{session: s, Call: c}, nil
}

func checkSender(c *wire.Call, group, member *string) error {
	if group == nil {
		return invalid("the request names no group")
	}
	if err := checkGroup(c, *group); err != nil {
		return err
	}
	if len(*group) > kafkagroups.MaxName { // a session would keep the name, outside of the node's budgets
		return kafkagroups.InvalidGroup
	}
	if member == nil || *member == "" || len(*member) > maxMemberID {
		return invalid("the id of a member has 1 to %d bytes", maxMemberID)
	}
	return nil
}

// fetch closes the session after an error, because the client then opens a new one.
func (x *exchange) fetch(r *kmsg.ShareFetchRequest) error {
	groupErr := x.joinGroup()
	x.addAcks(r.Topics, r.IsRenewAck, groupErr)
	if r.ShareSessionEpoch == closeEpoch {
		x.poll(0, 0)
		return nil
	}
	err := x.update(r)
	if err == nil {
		err = x.awaitRecords(r, groupErr)
	}
	if err != nil {
		x.poll(0, 0) // the client won't hear of it, but the records needn't come again
		x.close()
	}
	return err
}

// update applies a request's changes to the partitions of its session. The answer has an entry for each that it names.
func (x *exchange) update(r *kmsg.ShareFetchRequest) error {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if err := x.name(t.TopicID, p.Partition); err != nil {
				return err
			}
			x.entryOf(place{t.TopicID, p.Partition})
		}
	}
	for _, t := range r.ForgottenTopicsData {
		for _, partition := range t.Partitions {
			x.forget(t.TopicID, partition)
		}
	}
	return nil
}

// awaitRecords polls until the answer has records or the wait is over. It checks the client's role before each poll.
func (x *exchange) awaitRecords(r *kmsg.ShareFetchRequest, groupErr error) error {
	count, bytes := min(int(r.MaxRecords), maxFetchRecords), min(int(r.MaxBytes), maxFetchBytes)
	deadline := time.Now().Add(min(time.Duration(r.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	for {
		isAnyLive, err := x.review(groupErr)
		if err != nil {
			return err
		}
		if !isAnyLive || count <= 0 || bytes <= 0 {
			x.poll(0, 0)
			return nil
		}
		if needed := x.poll(count, bytes); needed > 0 {
			x.AnswerMemory.Set(0)
			hasMemory := x.Ctx.Err() == nil && x.AnswerMemory.Await(x.Ctx, needed) == nil
			if !hasMemory { // the client gets an answer without records
				return nil
			}
		} else if x.size > 0 || !x.await(deadline) {
			return nil
		}
		x.Reauthenticate()
		if err := checkGroup(x.Call, x.group); err != nil {
			return err
		}
	}
}

// await reports whether another poll is worth it.
func (x *exchange) await(deadline time.Time) bool {
	x.AnswerMemory.Set(0)
	defer x.member.StopWaiting()
	for x.Ctx.Err() == nil && !x.member.IsObsolete() && time.Since(deadline) < loadPatience {
		isLoading := time.Until(deadline) <= 0 && x.member.IsLoading() // before Await, so that its end isn't missed
		if x.member.Await(true) {
			return true
		}
		left := time.Until(deadline)
		if isLoading {
			left = loadPause
		} else if left <= 0 && !x.member.IsLoading() {
			return false
		}
		timer := time.NewTimer(left)
		select {
		case <-x.wake:
		case <-timer.C:
		case <-x.Ctx.Done():
		}
		timer.Stop()
	}
	return false
}

// Acknowledge serves versions 1 and 2 of ShareAcknowledge.
//
// Kafka applies all acknowledgements of a partition or none, within the session of a ShareFetch. We do the same, and
// answer once a majority has stored them.
func (h *Handlers) Acknowledge(c *wire.Call, r *kmsg.ShareAcknowledgeRequest, out *kmsg.ShareAcknowledgeResponse) {
	var s *session
	err := checkSender(c, r.GroupID, r.MemberID)
	switch {
	case err != nil:
	case r.ShareSessionEpoch == openEpoch:
		err = errEpoch
	default:
		s, err = h.sessionFor(c, *r.GroupID, *r.MemberID, r.ShareSessionEpoch)
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = groupCode(err, kerr.ShareSessionNotFound), messageOf(err)
		return
	}
	defer s.mu.Unlock()
	x := &exchange{session: s, Call: c}
	x.addAcks(x.asFetch(r.Topics), r.IsRenewAck, x.joinGroup())
	x.poll(0, 0)
	out.AcquisitionLockTimeoutMillis = x.lockMillis()
	for _, entries := range x.byTopic() {
		t := kmsg.ShareAcknowledgeResponseTopic{TopicID: entries[0].id}
		for _, e := range entries {
			p := kmsg.ShareAcknowledgeResponseTopicPartition{
				Partition: e.partition, ErrorCode: groupCode(e.ackErr, kerr.RequestTimedOut), ErrorMessage: messageOf(e.ackErr),
			}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = -1, -1
			t.Partitions = append(t.Partitions, p)
		}
		out.Topics = append(out.Topics, t)
	}
	if r.ShareSessionEpoch == closeEpoch {
		x.close()
	}
}

// asFetch converts the topics of a ShareAcknowledge, and makes an entry for each partition.
func (x *exchange) asFetch(topics []kmsg.ShareAcknowledgeRequestTopic) (converted []kmsg.ShareFetchRequestTopic) {
	for _, t := range topics {
		same := kmsg.ShareFetchRequestTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			partition := kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition}
			for _, b := range p.AcknowledgementBatches {
				partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, ackBatch(b))
			}
			same.Partitions = append(same.Partitions, partition)
			x.entryOf(place{t.TopicID, p.Partition})
		}
		converted = append(converted, same)
	}
	return converted
}
