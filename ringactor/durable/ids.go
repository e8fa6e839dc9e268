package durable

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
)

// sharedAnswerBytes is the size from which an entry has one copy of an answer for session and id.
const sharedAnswerBytes = 64 << 10

// typeOf returns RequestID.MessageType.
func typeOf(message *anypb.Any) uint64 {
	url := message.GetTypeUrl()
	return xxhash.Sum64String(url[strings.LastIndexByte(url, '/')+1:])
}

// checkID returns the answer to a request whose id keeps it from being handled, otherwise nil.
func (b *batch) checkID(r *request) *Reply {
	if len(r.id) == 0 {
		return nil
	}
	first := b.ids[keyID{r.key, string(r.id)}]
	if first == nil {
		first = b.base.requestID(r.key, r.id)
	}
	switch {
	case first != nil && b.isRenamed(r.message, first.GetMessageType()):
		return &Reply{Number: r.number, Message: first.GetReply().GetMessage()}
	case first.GetMessageType() != 0 && first.GetMessageType() != typeOf(r.message):
		return &Reply{Number: r.number, Failed: failedf(partition.CodeInvalid,
			"key %q has had the request id %q with another type of message than %s: give each request an id of its own", r.key, r.id, r.message.MessageName())}
	case first != nil:
		return &Reply{Number: r.number, Message: first.GetReply().GetMessage(), Failed: first.GetReply().GetFailed()}
	case b.entry.Clock == nil && b.base.ids.Len()+len(b.ids) >= maxIDs:
		return &Reply{Number: r.number, Failed: failedf(partition.CodeBusy,
			"the partition has %d request ids, which is the limit until all nodes are upgraded: try again later", maxIDs)}
	}
	return nil
}

// isRenamed reports whether a RequestID.MessageType is that of a message under another name.
func (b *batch) isRenamed(message *anypb.Any, stored uint64) bool {
	renames := b.around.settings.Renames
	if len(renames) == 0 {
		return false
	}
	current := renames.Current(message)
	return slices.ContainsFunc(append(renames.Former(current), current), func(m *anypb.Any) bool { return typeOf(m) == stored })
}

// addID remembers the answer to a request with an id.
func (b *batch) addID(r *request, reply *Reply) {
	id := &RequestID{Key: r.key, Id: r.id, TimeMs: b.entry.TimeMs, Reply: reply}
	clock := b.entry.Clock
	if clock != nil {
		id.TimeMs, id.MessageType = clock.ElapsedMs, typeOf(r.message)
	}
	id.TimeMs += (b.retention - IDRetention).Milliseconds()
	if b.ids == nil {
		b.ids = map[keyID]*RequestID{}
	}
	b.ids[keyID{r.key, string(r.id)}] = id
	if clock != nil && len(reply.GetMessage().GetValue()) >= b.around.low.Int(lowered.SharedAnswerBytes, sharedAnswerBytes) {
		id = &RequestID{Key: id.Key, Id: id.Id, TimeMs: id.TimeMs, MessageType: id.MessageType, Reply: &Reply{Number: r.number}, AnsweredTo: r.router.node}
	}
	b.edits++
	b.size += id.SizeVT()
	b.entry.Ids = append(b.entry.Ids, id)
}

// expireIDs asks for an entry if request ids are overdue. Only an entry removes them, and a
// partition has none while it is idle or refuses all requests.
func (s *server) expireIDs() {
	if !s.isOpen() || len(s.inFlight) > 0 {
		return
	}
	for oldest := range s.head.idsByTime {
		if oldest < s.now().elapsedMs-(IDRetention+renewInterval).Milliseconds() {
			s.entryNeeded = true
		}
		return
	}
}
