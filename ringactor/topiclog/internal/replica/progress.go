package replica

import (
	"cmp"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// maxInflightBytes caps the unacknowledged bytes for each follower, so that it can't take a lane's whole window.
const maxInflightBytes = 8 << 20

// progress is what a leader knows about one follower's log. Its state changes only through the methods named become.
//
//	probing ──report──▶ comparing ──the leader's log contains its end──▶ copying
//	   ▲                   │  ▲                                            │ │
//	   └─truncate or reset─┘  └───────────it has missed batches────────────┘ │
//	   └──────────a note was lost, or another actor has reported─────────────┘
//
// These invariants hold:
//   - instance is 0, or has answered a round that began after its copy was last opened. No other actor's report counts.
//   - Rounds rise through all followers of an epoch, so no report can answer a round that began after it was sent.
//   - While copying, the follower's log is a prefix of the leader's, and will end at sent once inflight has arrived.
//   - inflight is empty unless copying, and travels on one lane, because the other could overtake it.
type progress struct {
	state           progressState
	round, instance uint64
	// start and end are from the last report. toldStart is the start that the follower was told in this round.
	start, end, toldStart topic.Position
	// floor and toldFloor are the same for a start inside a batch.
	floor, toldFloor uint64

	sent          topic.Position
	inflight      []inflightOrder
	inflightBytes int
	lane          exchange.Lane
	// atDisk is how long the last batches that it has reported took from their arrival.
	atDisk time.Duration
}

// inflightOrder is an order with batches that no report has covered yet. The follower's log will end at end with it.
type inflightOrder struct {
	end  topic.Position
	note *exchange.Delivery
}

type progressState uint8

const (
	probing   progressState = iota // the leader waits for a report that answers the round
	comparing                      // it has to find out whether its own log contains the follower's end
	copying
)

func (p *progress) beginRound(state progressState, round uint64) {
	p.state, p.round, p.toldStart, p.inflight, p.inflightBytes = state, round, topic.Position{}, nil, 0
	p.toldFloor = 0
	p.atDisk = 0
}

// becomeUnknown is for a follower that has opened its copy again, which may have become shorter.
func (p *progress) becomeUnknown(round uint64) { *p = progress{state: probing, round: round} }

// becomeProbing gives up all that is on its way.
func (p *progress) becomeProbing(round uint64) { p.beginRound(probing, round) }

// becomeComparing goes on from the end that the follower has reported.
func (p *progress) becomeComparing(round uint64) {
	p.beginRound(comparing, round)
	p.sent = p.end
}

// becomeCopying is called once the leader has found sent in its own log.
func (p *progress) becomeCopying() { p.state = copying }

// trusts reports whether a report comes from the follower's present actor.
func (p *progress) trusts(r *logpb.Report) bool {
	return r.Instance == p.instance || p.state == probing && r.Restarts >= p.round
}

// update takes a report that is trusted.
func (p *progress) update(r *logpb.Report, now time.Duration) {
	p.instance, p.start, p.end = r.Instance, r.Start.Position(), r.End.Position()
	p.floor = r.Floor
	done := 0
	for ; done < len(p.inflight) && storage.Compare(p.inflight[done].end, p.end) <= 0; done++ {
		p.inflightBytes -= p.inflight[done].note.Size
	}
	if done > 0 {
		p.atDisk = now - cmp.Or(p.inflight[0].note.ArrivedAt(), now)
	}
	p.inflight = slices.Delete(p.inflight, 0, done)
}

// lacksFloor reports whether the follower would serve events before a floor.
func (p *progress) lacksFloor(floor uint64) bool { return max(p.start.Offset, p.floor) < floor }

// canTakeFloor reports whether the follower lacks a floor, although it has the batch in which that lies.
func (p *progress) canTakeFloor(floor uint64) bool {
	return p.lacksFloor(floor) && floor < p.end.Offset
}

// canSend reports whether further batches may leave on a lane.
func (p *progress) canSend(lane exchange.Lane) bool {
	return p.state == copying && (len(p.inflight) == 0 || p.lane == lane && p.inflightBytes < maxInflightBytes)
}

// onSent counts an order as in flight.
func (p *progress) onSent(lane exchange.Lane, end topic.Position, note *exchange.Delivery) {
	p.sent, p.lane = end, lane
	p.inflight, p.inflightBytes = append(p.inflight, inflightOrder{end, note}), p.inflightBytes+note.Size
}
