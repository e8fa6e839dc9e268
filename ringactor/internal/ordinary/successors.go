package ordinary

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// pageBytes limits the messages of one answer to a successor, unless a single one is larger. It also limits the keys.
const pageBytes = 256 << 10

// successor is a server that takes messages over from this one. A message goes to one successor only, even if that
// never confirms it, because it may have been handled there.
type successor struct {
	token       uint64
	sent        uint64              // how many answers with messages it was given
	unconfirmed *protocol.Inherited // the last of them, until it asks for the next
	finished    bool
}

// onInherit answers a successor.
func (h *handovers) onInherit(ctx actor.Context, m *protocol.Inherit) {
	if ctx.Sender() == nil || m.GetPartition() >= min(m.GetPartitions(), metadata.MaxKindPartitions) {
		return
	}
	answer := &protocol.Inherited{Done: true}
	switch {
	case m.GetToken() <= h.tenure.token, m.GetToken() < h.askedWith[m.GetPartition()]:
		// The asking server was deposed. If it started actors, they would handle newer messages before the older ones.
		answer = &protocol.Inherited{AllBusy: true}
	case h.inheritance != nil:
		answer = &protocol.Inherited{AllBusy: true}
	default:
		if m.GetToken() > h.askedWith[m.GetPartition()] {
			h.askedWith[m.GetPartition()] = m.GetToken()
			h.dropIfOvertaken(m)
			h.onNewSuccessor(ctx)
		}
		if h.departure != nil {
			answer = h.nextPage(h.departure, m)
		}
	}
	actors.Send(actors.Default, ctx, ctx.Sender(), answer)
}

// dropIfOvertaken keeps the messages from a successor that may have found a late note: see [handovers.announce]. The
// successors of a resize need no note, because each leader of a resizable kind records itself before it starts actors.
func (h *handovers) dropIfOvertaken(m *protocol.Inherit) {
	d := h.departure
	isResize := h.host.isResizable() && m.GetPartitions() != h.tenure.partitions
	if d != nil && (d.announcement == announcing || d.announcement == announceFailed) && !isResize {
		h.keys.dropAll("another node may have led the partition meanwhile")
	}
}

// onNewSuccessor ends the service, because this node may not have heard of the election or the resize yet. A token that
// is on its way may be lower than the successor's, so it is given up too. But the question may also be a late one, of a
// leader that this node has replaced since. So it asks for another token, which it gets only if it really leads.
func (h *handovers) onNewSuccessor(ctx actor.Context) {
	wantsToken := h.tenure.attempt != nil
	h.leavePartition(ctx)
	if wantsToken && h.tenure.leads() {
		h.tenure.getToken(ctx, 0)
	}
}

func (h *handovers) nextPage(d *departure, m *protocol.Inherit) *protocol.Inherited {
	d.heard = h.env.Boot()
	d.expected = max(int(m.GetSuccessors()), 1)
	to := d.successors[m.GetPartition()]
	switch {
	case to == nil:
		to = &successor{token: m.GetToken()}
		d.successors[m.GetPartition()] = to
	case to.token < m.GetToken():
		h.dropPage(to)
		to.token, to.sent = m.GetToken(), 0
	}
	if to.unconfirmed != nil && m.GetReceived() < to.sent {
		return to.unconfirmed
	}
	if m.GetReceived() != to.sent { // a delayed question; the successor has sent a newer one since
		return &protocol.Inherited{AllBusy: true}
	}
	to.unconfirmed = nil
	page := h.takePage(m)
	switch {
	case len(page.Messages) > 0:
		to.sent++
		to.unconfirmed = page
	case len(page.BusyKeys) == 0 && !page.AllBusy:
		page.Done = true
		if !to.finished {
			to.finished = true
			d.finished++
		}
	}
	return page
}

// takePage removes the next messages for a successor from the mailboxes from which no actor takes messages any more.
func (h *handovers) takePage(to *protocol.Inherit) *protocol.Inherited {
	page, now := &protocol.Inherited{}, h.env.Boot()
	room, keyBytes := pageBytes, 0
	for _, k := range h.keys.all() {
		if !h.host.singleton && keymap.PartitionOf(k.name, to.GetPartitions()) != to.GetPartition() {
			continue
		}
		hasMore := false
		if k.activation == nil || k.activation.releaseMailbox(now) {
			for _, m := range k.mailbox.removeIf(func(m *message) bool {
				if !h.goesTo(m, to) {
					return false
				}
				if hasMore = hasMore || room <= 0; !hasMore {
					room -= m.bytes() + len(m.name) + len(m.trace)
				}
				return !hasMore
			}) {
				h.addToPage(page, m, to, now)
			}
		}
		if waiting, _ := k.mailbox.size(); waiting == 0 && k.activation == nil {
			h.keys.forget(k)
		}
		if k.activation != nil || hasMore {
			page.BusyKeys = append(page.BusyKeys, k.name)
			keyBytes += len(k.name) + 4
		}
	}
	if keyBytes > pageBytes {
		page.BusyKeys, page.AllBusy = nil, true
	}
	return page
}

// goesTo reports whether a successor is the one for a message. One for a partition that no longer exists goes to any.
func (h *handovers) goesTo(m *message, to *protocol.Inherit) bool {
	if !h.host.perPartition {
		return true
	}
	index := keymap.PartitionOrNumberOf(m.name, to.GetPartitions())
	return index == to.GetPartition() || index >= to.GetPartitions()
}

func (h *handovers) addToPage(page *protocol.Inherited, m *message, to *protocol.Inherit, now time.Duration) {
	if h.host.perPartition && keymap.PartitionOrNumberOf(m.name, to.GetPartitions()) >= to.GetPartitions() {
		h.keys.drop(m, failed(partition.CodeInvalid, "kind %q was resized, and has no partition for the key", h.id.Kind))
		return
	}
	waiting := &protocol.WaitingMessage{
		Request: &protocol.Request{Number: m.number, Key: m.name, Message: m.content.packed(), Headers: m.headers},
		Trace:   string(m.trace),
	}
	if m.deadline != 0 {
		if m.deadline <= now {
			h.keys.drop(m, undelivered("it has expired while its partition moved"))
			return
		}
		if !h.keys.answers.withdraw(m) {
			return
		}
		m.key.requests.Add(-1)
		waiting.Request.TimeoutMs = uint64((m.deadline - now).Milliseconds()) + 1 //nolint:gosec // it is positive
		waiting.Request.DefaultTimeout = m.defaultTimeout
		waiting.RouterAddress = m.session.pid.GetAddress()
		waiting.RouterId = m.session.pid.GetId()
		waiting.Incarnation = m.session.incarnation
	}
	page.Messages = append(page.Messages, waiting)
}

func (h *handovers) dropUnconfirmed() {
	if d := h.departure; d != nil {
		for _, index := range slices.Sorted(maps.Keys(d.successors)) {
			h.dropPage(d.successors[index])
		}
	}
}

// dropPage reports the messages that a successor has not confirmed. The routers report the requests among them.
func (h *handovers) dropPage(to *successor) {
	for _, m := range to.unconfirmed.GetMessages() {
		if q := m.GetRequest(); q.GetTimeoutMs() == 0 {
			why := unknown("the next leader of its partition has not confirmed it")
			deadletters.PublishPacked(h.keys.answers.system, h.id.Kind, q.GetKey(), q.GetMessage(), why)
		}
	}
	to.unconfirmed = nil
}
