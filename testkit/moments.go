package testkit

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// moment is a state of a leader that is too short for faults at random times to hit it.
type moment string

const (
	readBegins    moment = "a read begins"
	readConfirmed moment = "a read is being confirmed"
	requested     moment = "several requests arrive"
	proposed      moment = "an entry is proposed"
	pipelined     moment = "several entries are in flight"
	unanswered    moment = "a batch is replicated and not answered"
)

// rareBurst is a number of requests that arrive together so rarely that the first time is hit.
const rareBurst = 40

// aim injects faults at moments. See [Plan.Aimed].
type aim struct {
	chaos    *chaos
	rand     *rand.Rand
	mean     time.Duration
	wanted   moment        // empty between two faults
	batch    Event         // the last proposal with several answers
	resumes  time.Duration // after a hang, which another fault would end before any timeout
	hitBurst bool          // see rareBurst
}

func (c *chaos) aimAtMoments(mean time.Duration) {
	if mean > 0 {
		a := &aim{chaos: c, rand: c.world.SeededRand("moments"), mean: mean}
		c.world.On(Match{Kind: "turn", Where: a.reached}, a.strike)
		a.chooseLater()
	}
}

func (a *aim) chooseLater() {
	a.chaos.world.After(time.Duration(a.rand.ExpFloat64()*float64(a.mean)), func() {
		switch {
		case a.chaos.faultsOver:
		case a.chaos.world.Now() < a.resumes:
			a.chooseLater()
		default:
			a.wanted = oneOf(a.rand, readBegins, readConfirmed, requested, proposed, proposed, pipelined, unanswered, unanswered, unanswered)
			a.batch = Event{}
			a.chooseLater()
		}
	})
}

// reached reports whether a replica is about to handle the message of the wanted moment.
func (a *aim) reached(e Event) bool {
	if m, ok := e.Message.(*durable.Requests); ok && e.From != 0 && !a.chaos.faultsOver {
		if len(m.GetRequests()) >= rareBurst && !a.hitBurst {
			a.wanted, a.hitBurst = requested, true
		}
		return a.wanted == requested && len(m.GetRequests()) > 1
	}
	if a.wanted == "" || a.chaos.faultsOver || !strings.HasPrefix(e.Actor, actors.RaftPrefix) {
		return false
	}
	switch m := e.Message.(type) {
	case *consensus.ReadIndex:
		return a.wanted == readBegins
	case *consensus.Propose:
		entry, ok := commandOf(m).(*durable.Entry)
		if !ok {
			return a.wanted == proposed && a.chaos.world.calls == nil
		}
		for _, answered := range entry.GetAnswered() {
			if len(answered.GetReplies()) > 1 {
				a.batch = e
			}
		}
		behindAnother := entry.GetBase() != 0 && !a.chaos.world.observed.entries[entry.GetBase()]
		return a.wanted == proposed || a.wanted == pipelined && behindAnother
	case *raftactor.Step:
		return slices.ContainsFunc(m.GetMessages(), func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgAppResp {
				return a.wanted == unanswered && e.Node == a.batch.Node && e.Actor == a.batch.Actor
			}
			return a.wanted == readConfirmed && m.GetType() == raftpb.MsgHeartbeatResp && len(m.GetContext()) > 0
		})
	}
	return false
}

func (a *aim) strike(e Event) {
	c, r := a.chaos, a.rand
	f := Fault{At: c.world.Now(), Node: e.Node, During: Mixed.Down.Draw(r), Event: c.world.Steps()}
	f.Kind = oneOf(r, "crash", "pause", "partition")
	if a.wanted == proposed {
		f.Kind = oneOf(r, f.Kind, "hang")
	}
	if a.wanted == requested { // their answers don't arrive
		f.Kind, f.Other = "mute", e.From
	}
	switch f.Kind {
	case "crash":
		f.Arg = r.IntN(3)
	case "partition":
		f.Arg = 1 << (f.Node - 1)
	case "hang":
		f.Arg, f.During = hangOthers, oneOf(r, 2*time.Second, 4*time.Second, 14*time.Second)
		a.resumes = f.At + f.During
	}
	c.world.Sometimes("a fault while "+string(a.wanted), true)
	a.wanted = ""
	c.injected = append(c.injected, f)
	c.inject(f)
}

// mute lets a node work for a second without reaching another one, and then crashes it.
func (c *chaos) mute(f Fault) {
	c.world.net.CutFor(f.Node, f.Other, time.Second+time.Millisecond)
	c.world.After(time.Second, func() {
		if !c.faultsOver {
			c.inject(Fault{Kind: "crash", Node: f.Node, During: f.During, Arg: int(LoseUnsynced)})
		}
	})
}

// stall holds back the syncs of a disk. A short stall doesn't end a longer one.
func (c *chaos) stall(n *Node, d time.Duration) {
	if until := c.world.Now() + d; until > n.stalledTo || !n.disk.Stalled() {
		n.stalledTo = until
	}
	n.disk.Stall(true)
	c.world.After(d, func() {
		if c.world.Now() >= n.stalledTo {
			n.disk.Stall(false)
		}
	})
}

// hangOthers, as the Arg of a "hang", stalls all disks but that of the fault's node.
const hangOthers = 1

func (c *chaos) hang(f Fault) {
	for _, n := range c.world.nodes {
		if (n.ID() != f.Node) == (f.Arg == hangOthers) {
			c.stall(n, f.During)
		}
	}
}

// transferWeight is how much more often a fault hits a message of a snapshot's transfer than one of Raft, because there are so few of them.
const transferWeight = 50

// onEvents injects faults when nodes handle messages of Raft or of snapshot transfers, with the probability Plan.OnEvent.
func (c *chaos) onEvents(p Plan, r *rand.Rand) {
	w := c.world
	if p.OnEvent <= 0 {
		return
	}
	w.On(Match{Kind: "turn", Where: isProtocol}, func(e Event) {
		chance := p.OnEvent
		if e.Actor == actors.NameSnapshots {
			chance *= transferWeight
		}
		if c.faultsOver || r.Float64() >= chance {
			return
		}
		victim := e.From
		if victim == 0 || r.IntN(2) == 0 {
			victim = e.Node
		}
		f := Fault{At: w.Now(), Kind: "crash", Node: victim, During: Mixed.Down.Draw(r), Arg: r.IntN(3), Event: w.Steps()}
		if e.Actor == actors.NameSnapshots && r.IntN(2) == 0 {
			f.Kind, f.Node, f.Other, f.During = "cut", e.From, e.Node, time.Second+f.During
		}
		c.injected = append(c.injected, f)
		c.inject(f)
	})
}

// isProtocol selects the messages at which a crash is most likely to cause a failure: those of Raft, and those that send snapshots.
func isProtocol(e Event) bool {
	step, ok := e.Message.(*raftactor.Step)
	if !ok {
		return e.Actor == actors.NameSnapshots && e.From != 0
	}
	for _, m := range step.GetMessages() {
		switch m.GetType() {
		case raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVoteResp, raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgSnap, raftpb.MsgTimeoutNow:
			return true
		}
	}
	return false
}
