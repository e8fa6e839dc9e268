package ordinary

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// tenure knows who leads the partition, and whether this server serves it.
//
// A leader gets a fencing token from the metadata, and then confirms with a quorum that it still leads. Its successor
// is elected after that and asks later, so it gets a higher token. The leader also records in the metadata that it owns
// the partition. The placement starts from that, and so do subscribers of the owners, a resize and a handover.
type tenure struct {
	*site
	onRecorded func(actor.Context) // the metadata has this server as the owner, with its present token

	node    uint64 // 0 until the group has answered
	renewal *renew
	term    uint64
	leader  *consensus.Peer

	attempt *tokenAttempt // nil unless the server is getting a fencing token
	token   uint64        // the fencing token for actors that start now
	claimed uint64        // the last token that it has proposed as the owner's, which may be the next one
	serving bool          // the server leads, has a token and takes requests
	since   time.Duration // when it has begun to serve
	moves   uint64        // how often the partition has changed its node

	// partitions is how many the kind has. It is 0 until the metadata has said so: see [metadata.TokenIssued].
	partitions        uint32
	recordedResizable bool // the owner's record for this token says that the kind is resizable
	resized           bool // the group was replaced by those of a resize
}

// renew is the timer of the next subscription. It isn't empty, so that each timer has its own address.
type renew struct{ _ byte }

const (
	// renewInterval is the time between two subscriptions to the group, which forgets its
	// subscribers when it restarts.
	renewInterval = 5 * time.Second
	retryDelay    = 50 * time.Millisecond

	recordTimeout = 5 * time.Second
	recordPause   = time.Second

	tokenPause = 20 * time.Millisecond
	// tokenPatience is how long a leader may be without a token before that is logged.
	tokenPatience = 2 * time.Second
)

var tokenTimeouts = backoff.Policy{Min: time.Second, Max: 8 * time.Second}

// tokenAttempt is the state of getting a fencing token, and the timer of the next attempt.
type tokenAttempt struct {
	since    time.Duration
	failures int
}

// tokenConfirmed tells the server that it has a valid fencing token, and may begin to serve.
type tokenConfirmed struct {
	attempt  *tokenAttempt
	issued   *metadata.TokenIssued
	recorded bool // the metadata has this server as the owner
}

func (t *tenure) subscribe(ctx actor.Context) {
	if t.resized {
		return
	}
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(t.group.GetId()); !runs {
		t.renewIn(ctx, retryDelay)
		return
	}
	ctx.Watch(t.group)
	if !t.host.settings.OfRuntime {
		ctx.Request(t.group, &handover.AskFirst{})
	}
	ctx.Request(t.group, &consensus.Subscribe{LeaderOnly: true})
	t.renewIn(ctx, renewInterval)
}

func (t *tenure) renewIn(ctx actor.Context, d time.Duration) {
	t.renewal = &renew{}
	t.env.After(d, ctx.Self(), t.renewal)
}

func (t *tenure) leads() bool { return t.node != 0 && !t.resized && t.leader.GetNodeId() == t.node }

func (t *tenure) follow(term uint64, leader *consensus.Peer) {
	t.term = term
	t.leader = leader
}

// begin makes the server serve with a new token.
func (t *tenure) begin(m *tokenConfirmed) {
	if !t.serving {
		t.since = t.env.Boot()
	}
	t.serving = true
	t.attempt = nil
	t.token = m.issued.GetToken()
	t.partitions = m.issued.GetPartitions()
	t.recordedResizable = m.recorded
	if t.moves = m.issued.GetOwnerCount(); m.issued.GetOwner() == t.node {
		t.moves--
	}
}

// end stops serving, and gives up a token that is on its way.
func (t *tenure) end() {
	t.serving = false
	t.attempt = nil
}

// getToken schedules a request to the metadata for a new fencing token, after a pause.
func (t *tenure) getToken(ctx actor.Context, pause time.Duration) {
	if t.host.retired.Load() || t.resized {
		return
	}
	t.attempt = &tokenAttempt{since: t.env.Boot() + pause}
	t.env.After(pause, ctx.Self(), t.attempt)
}

func (t *tenure) askForToken(ctx actor.Context, a *tokenAttempt) {
	if a != t.attempt {
		return
	}
	timeout := tokenTimeouts.At(a.failures / 4) // the disks may only be slow
	command := &metadata.IssueToken{Group: t.name, Epoch: metadata.NewEpoch(t.host.clusterID, t.env.Now())}
	actors.Ask(ctx, t.metadata(ctx), consensus.NewPropose(command), timeout, func(res any, err error) {
		issued, err := consensus.Reply[*metadata.TokenIssued](res, err)
		if err != nil || a != t.attempt {
			t.retry(ctx, a, err)
			return
		}
		t.confirm(ctx, a, issued, timeout)
	})
}

// confirm accepts a new fencing token if this replica still leads.
func (t *tenure) confirm(ctx actor.Context, a *tokenAttempt, issued *metadata.TokenIssued, timeout time.Duration) {
	t.confirmLeadership(ctx, timeout, func(err error) {
		if err != nil {
			t.retry(ctx, a, err)
			return
		}
		t.claim(ctx, a, issued, timeout)
	})
}

// confirmLeadership asks a quorum whether this replica still leads. A follower would get a read index, too, so the
// group's status must also show this replica as the leader of the server's term.
func (t *tenure) confirmLeadership(ctx actor.Context, timeout time.Duration, then func(error)) {
	actors.Ask(ctx, t.group, &consensus.ReadIndex{}, timeout, func(res any, err error) {
		if _, err := consensus.Reply[*consensus.ReadIndexed](res, err); err != nil {
			then(err)
			return
		}
		actors.Ask(ctx, t.group, &consensus.GetStatus{}, timeout, func(res any, err error) {
			if status, _ := res.(*consensus.Status); status.GetRole() != consensus.RoleLeader || status.GetTerm() != t.term {
				then(cmp.Or(err, consensus.ErrNotLeader))
				return
			}
			then(nil)
		})
	})
}

// claim records the owner of a resizable kind before any actor starts, so that a resize knows whom to wait for.
func (t *tenure) claim(ctx actor.Context, a *tokenAttempt, issued *metadata.TokenIssued, timeout time.Duration) {
	if !t.host.isResizable() || a != t.attempt || t.host.retired.Load() {
		ctx.Send(ctx.Self(), &tokenConfirmed{attempt: a, issued: issued})
		return
	}
	t.claimed = issued.GetToken()
	command := t.ownerRecord(t.claimed)
	command.HasInherited = len(issued.GetPredecessors()) == 0
	actors.Ask(ctx, t.metadata(ctx), consensus.NewPropose(command), timeout, func(res any, err error) {
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			t.retry(ctx, a, err)
			return
		}
		ctx.Send(ctx.Self(), &tokenConfirmed{attempt: a, issued: issued, recorded: true})
	})
}

func (t *tenure) retry(ctx actor.Context, a *tokenAttempt, err error) {
	if a != t.attempt {
		return
	}
	a.failures++
	t.metrics.tokenFailures.Add(1)
	waited := t.env.Boot() - a.since
	if waited >= tokenPatience && a.failures&(a.failures-1) == 0 {
		t.warn("the partition has no fencing token yet, so its actors don't run", zap.Duration("for", waited), zap.Error(err))
	}
	t.env.After(min(max(waited/8, tokenPause), time.Second), ctx.Self(), a)
}

// obstacle says why a leader runs no actors, "" if it does.
func (t *tenure) obstacle() string {
	if t.serving {
		return ""
	}
	return "it has no fencing token from the metadata"
}

// recordDue is the timer after which the owner is recorded again.
type recordDue struct{ token uint64 }

func (t *tenure) ownerRecord(token uint64) *metadata.RecordOwner {
	return &metadata.RecordOwner{
		Group:     t.name,
		NodeId:    t.node,
		Token:     token,
		Resizable: t.host.isResizable(),
		Counts:    t.host.level.Load() >= featurelevel.ActorFigures,
	}
}

// recordOwner also says that the server needs its predecessors no more. It repeats its command until that is applied,
// or until the token is out of use. The metadata keeps the owner with the highest token. So it doesn't matter if the
// command of a deposed leader with token 7 arrives after that of its successor with 8.
func (t *tenure) recordOwner(ctx actor.Context, token uint64) {
	if !t.serving || token != t.token {
		return
	}
	command := t.ownerRecord(token)
	command.HasInherited = true
	t.recordedResizable = command.Resizable
	actors.Ask(ctx, t.metadata(ctx), consensus.NewPropose(command), recordTimeout, func(res any, err error) {
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			t.env.After(recordPause, ctx.Self(), &recordDue{token})
		} else if token == t.token {
			t.onRecorded(ctx)
		}
	})
}
