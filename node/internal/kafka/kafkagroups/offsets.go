package kafkagroups

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// pageBytes is the size at which a page of offsets ends.
const pageBytes = 512 << 10

// offsetName sorts the offsets by topic, and then by partition. The separator is lower than all characters of a topic's name.
func offsetName(topic string, partition int32) string {
	return fmt.Sprintf("%s %010d", topic, partition)
}

func parseOffsetName(name string) (topic string, partition int32) {
	topic, digits, _ := strings.Cut(name, " ")
	number, _ := strconv.ParseInt(digits, 10, 32) // offsetName has written it
	return topic, int32(number)
}

// commit stores all offsets or none. Members may commit while the others join, because that is when they give their
// partitions up. A member's commit of unchanged offsets writes nothing.
func (g group) commit(c *groupspb.Commit) Code {
	if isOutsider := c.Caller.GetGeneration() < 0; !isOutsider || len(g.Members) > 0 {
		if !g.exists() {
			return IllegalGeneration
		}
		if code := g.checkCommitter(c); code != 0 {
			return code
		}
	}
	if !g.exists() && !c.MayCreate {
		return NoSuchGroup
	}
	present := g.presentOffsets(c.Topics)
	if !g.hasRoomFor(present) {
		return TooManyOffsets
	}
	if g.isMarked() && !c.HasWaited {
		return mustWait
	}
	order := g.countPlainCommit()
	for _, t := range c.Topics {
		for _, o := range t.Offsets {
			g.storeOffset(t, o, order, present[offsetName(t.Topic, o.Partition)])
		}
	}
	g.onOffsetsStored(c.Owner)
	return 0
}

// storeOffset replaces old, which may be nil. The caller has read that anyway, and a second read would count against the turn.
func (g group) storeOffset(t *groupspb.TopicOffsets, o *groupspb.Offset, order *groupspb.Order, old *groupspb.StoredOffset) {
	stored := &groupspb.StoredOffset{TopicId: t.TopicId, Offset: o.Offset, Metadata: o.Metadata, Epoch: o.Epoch, Order: order}
	stored.CommittedMs = g.now()
	// An idle client repeats its commit every few seconds, and a new time would make each of them a write.
	if old != nil && old.TopicId == t.TopicId && old.Offset == o.Offset {
		stored.CommittedMs = old.CommittedMs
	}
	offsetItems.Put(g.turn, offsetName(t.Topic, o.Partition), stored)
}

// onOffsetsStored creates the group if necessary.
func (g group) onOffsetsStored(owner string) {
	g.Format = format
	g.Owner = cmp.Or(g.Owner, owner)
	if len(g.Members) == 0 {
		g.restartRetention()
	}
}

// checkCommitter applies the rule of the sender's protocol.
func (g group) checkCommitter(c *groupspb.Commit) Code {
	if m := g.member(c.Caller.GetMember()); hasSeat(m) {
		return g.checkEpoch(m, c)
	}
	return g.checkGeneration(c.Caller, groupspb.Phase_PHASE_SYNCING)
}

// presentOffsets returns by their names the offsets that a commit would replace, and nil for those that it would add.
func (g group) presentOffsets(topics []*groupspb.TopicOffsets) map[string]*groupspb.StoredOffset {
	present := map[string]*groupspb.StoredOffset{}
	for _, t := range topics {
		for _, o := range t.Offsets {
			name := offsetName(t.Topic, o.Partition)
			present[name] = nil
			if stored, ok := offsetItems.Get(g.turn, name); ok {
				present[name] = stored
			}
		}
	}
	return present
}

// hasRoomFor reports whether a commit would keep the group within MaxOffsets. Concurrent transactions can take it a little
// beyond that, and it may then still replace the offsets that it has.
func (g group) hasRoomFor(present map[string]*groupspb.StoredOffset) bool {
	added := 0
	for _, name := range slices.Sorted(maps.Keys(present)) {
		if present[name] == nil {
			added++
		}
	}
	return added == 0 || offsetItems.Len(g.turn)+added <= MaxOffsets
}

// offsetsIn iterates over the offsets of a topic, or over all if topic is empty, and begins at the name from.
func (g group) offsetsIn(topic, from string) iter.Seq2[string, *groupspb.StoredOffset] {
	prefix := ""
	if topic != "" {
		prefix = topic + " "
	}
	return func(yield func(string, *groupspb.StoredOffset) bool) {
		for name, stored := range offsetItems.From(g.turn, max(prefix, from)) {
			if !strings.HasPrefix(name, prefix) || !yield(name, stored) {
				return
			}
		}
	}
}

// wantedOffsets iterates over the offsets that a request asks for, from the beginning of its page.
func (g group) wantedOffsets(r *groupspb.ReadOffsets) iter.Seq2[string, *groupspb.StoredOffset] {
	if len(r.Names) > 0 {
		return g.namedOffsets(r.Names, r.From)
	}
	topics := r.Topics
	if len(topics) == 0 {
		topics = []string{""}
	}
	return func(yield func(string, *groupspb.StoredOffset) bool) {
		for _, topic := range topics {
			for name, stored := range g.offsetsIn(topic, r.From) {
				if !yield(name, stored) {
					return
				}
			}
		}
	}
}

func (g group) namedOffsets(names []string, from string) iter.Seq2[string, *groupspb.StoredOffset] {
	first, _ := slices.BinarySearch(names, from)
	return func(yield func(string, *groupspb.StoredOffset) bool) {
		for _, name := range names[first:] {
			if stored, ok := offsetItems.Get(g.turn, name); ok && !yield(name, stored) {
				return
			}
		}
	}
}

func (g group) readOffsets(r *groupspb.ReadOffsets) *groupspb.Answer {
	a, bytes := &groupspb.Answer{IsMarked: g.isMarked()}, 0
	var last *groupspb.TopicOffsets
	for name, stored := range g.wantedOffsets(r) {
		bytes += len(name) + len(stored.TopicId) + len(stored.Metadata)
		if bytes > pageBytes {
			a.Next = name
			return a
		}
		topic, partition := parseOffsetName(name)
		if last == nil || last.Topic != topic || last.TopicId != stored.TopicId {
			last = &groupspb.TopicOffsets{Topic: topic, TopicId: stored.TopicId}
			a.Topics = append(a.Topics, last)
		}
		last.Offsets = append(last.Offsets, &groupspb.Offset{
			Partition: partition, Offset: stored.Offset, Metadata: stored.Metadata, Epoch: stored.Epoch,
			Order: stored.Order, CommittedMs: stored.CommittedMs,
		})
	}
	return a
}

// deleteOffsets spares the topics that members read, because their next commits would bring the offsets back.
func (g group) deleteOffsets(d *groupspb.DeleteOffsets) *groupspb.Answer {
	switch {
	case g.isMarked() && !d.HasWaited: // the offsets on their way may even create the group
		return answerWith(mustWait)
	case !g.exists():
		return answerWith(NoSuchGroup)
	case len(g.Members) > 0 && g.ProtocolType != ConsumerProtocol:
		return answerWith(NotEmpty)
	}
	subscribed, areKnown := g.subscriptions()
	a := &groupspb.Answer{Codes: make([]int32, len(d.Topics))}
	for i, t := range d.Topics {
		if subscribed[t.Topic] || !areKnown {
			a.Codes[i] = int32(Subscribed)
			continue
		}
		for _, partition := range t.Partitions {
			offsetItems.Delete(g.turn, offsetName(t.Topic, partition))
		}
	}
	if len(g.Members) == 0 && offsetItems.Len(g.turn) == 0 {
		g.restartRetention()
	}
	return a
}

// subscriptions returns the topics of all members, unless the metadata of one is malformed.
func (g group) subscriptions() (topics map[string]bool, areKnown bool) {
	topics = map[string]bool{}
	for _, t := range g.Tables {
		topics[t.Topic] = true
	}
	for _, m := range g.Members {
		stored, _ := metadataItems.Get(g.turn, m.Id)
		for _, metadata := range stored.GetByProtocol() {
			if !VisitSubscription(metadata, func(topic []byte) { topics[string(topic)] = true }) {
				return nil, false
			}
		}
	}
	return topics, true
}

// VisitSubscription calls visit for each topic in a consumer's metadata, and reports whether their list is complete.
// The list follows a version of two bytes. A client has written it, so no length is trusted.
func VisitSubscription(metadata []byte, visit func(topic []byte)) bool {
	const headBytes = 2 + 4
	if len(metadata) < headBytes {
		return false
	}
	rest := metadata[headBytes:]
	for left := binary.BigEndian.Uint32(metadata[2:]); left > 0; left-- {
		if len(rest) < 2 {
			return false
		}
		end := 2 + int(binary.BigEndian.Uint16(rest))
		if len(rest) < end {
			return false
		}
		visit(rest[2:end])
		rest = rest[end:]
	}
	return true
}

// forgetTopic stops after a few MiB, because a turn can't read more. The tracker's next review goes on.
func (g group) forgetTopic(f *groupspb.ForgetTopic) {
	bytes := 0
	for name, stored := range g.offsetsIn(f.Topic, "") {
		bytes += len(name) + len(stored.Metadata)
		if bytes > 2*pageBytes {
			return
		}
		if stored.TopicId == f.TopicId {
			offsetItems.Delete(g.turn, name)
		}
	}
}
