package ordinary

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A leader gets a fencing token from the metadata, and then confirms with a quorum that it still leads. Its successor
// is elected after that and asks later, so it gets a higher token.

const (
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

// getToken schedules a request to the metadata for a new fencing token, after a pause.
func (s *server) getToken(ctx actor.Context, pause time.Duration) {
	if s.host.retired.Load() || s.resized {
		return
	}
	s.attempt = &tokenAttempt{since: s.env.Boot() + pause}
	s.env.After(pause, ctx.Self(), s.attempt)
}

func (s *server) askForToken(ctx actor.Context, a *tokenAttempt) {
	if a != s.attempt {
		return
	}
	timeout := tokenTimeouts.At(a.failures / 4) // the disks may only be slow
	command := &metadata.IssueToken{Group: s.name, Epoch: metadata.NewEpoch(s.host.clusterID, s.env.Now())}
	actors.Ask(ctx, s.metadata(ctx), consensus.NewPropose(command), timeout, func(res any, err error) {
		issued, err := consensus.Reply[*metadata.TokenIssued](res, err)
		if err != nil || a != s.attempt {
			s.retry(ctx, a, err)
			return
		}
		s.confirm(ctx, a, issued, timeout)
	})
}

func (s *server) metadata(ctx actor.Context) *actor.PID {
	return cmp.Or(s.host.meta, ctx.ActorSystem().NewLocalPID(actors.RaftName(actors.GroupMeta)))
}

// confirm accepts a new fencing token if this replica still leads.
func (s *server) confirm(ctx actor.Context, a *tokenAttempt, issued *metadata.TokenIssued, timeout time.Duration) {
	s.confirmLeadership(ctx, timeout, func(err error) {
		if err != nil {
			s.retry(ctx, a, err)
			return
		}
		s.claim(ctx, a, issued, timeout)
	})
}

// confirmLeadership asks a quorum whether this replica still leads. A follower would get a read index, too, so the
// group's status must also show this replica as the leader of the server's term.
func (s *server) confirmLeadership(ctx actor.Context, timeout time.Duration, then func(error)) {
	actors.Ask(ctx, s.group, &consensus.ReadIndex{}, timeout, func(res any, err error) {
		if _, err := consensus.Reply[*consensus.ReadIndexed](res, err); err != nil {
			then(err)
			return
		}
		actors.Ask(ctx, s.group, &consensus.GetStatus{}, timeout, func(res any, err error) {
			if status, _ := res.(*consensus.Status); status.GetRole() != consensus.RoleLeader || status.GetTerm() != s.term {
				then(cmp.Or(err, consensus.ErrNotLeader))
				return
			}
			then(nil)
		})
	})
}

// claim records the owner of a resizable kind before any actor starts, so that a resize knows whom to wait for.
func (s *server) claim(ctx actor.Context, a *tokenAttempt, issued *metadata.TokenIssued, timeout time.Duration) {
	if !s.host.isResizable() || a != s.attempt || s.host.retired.Load() {
		ctx.Send(ctx.Self(), &tokenConfirmed{attempt: a, issued: issued})
		return
	}
	s.claimed = issued.GetToken()
	command := s.ownerRecord(s.claimed)
	command.HasInherited = len(issued.GetPredecessors()) == 0
	actors.Ask(ctx, s.metadata(ctx), consensus.NewPropose(command), timeout, func(res any, err error) {
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			s.retry(ctx, a, err)
			return
		}
		ctx.Send(ctx.Self(), &tokenConfirmed{attempt: a, issued: issued, recorded: true})
	})
}

func (s *server) retry(ctx actor.Context, a *tokenAttempt, err error) {
	if a != s.attempt {
		return
	}
	a.failures++
	s.metrics.tokenFailures.Add(1)
	waited := s.env.Boot() - a.since
	if waited >= tokenPatience && a.failures&(a.failures-1) == 0 {
		s.warn("the partition has no fencing token yet, so its actors don't run", zap.Duration("for", waited), zap.Error(err))
	}
	s.env.After(min(max(waited/8, tokenPause), time.Second), ctx.Self(), a)
}

// obstacle says why a leader runs no actors, "" if it does.
func (s *server) obstacle() string {
	if s.serving {
		return ""
	}
	return "it has no fencing token from the metadata"
}

func (s *server) onToken(ctx actor.Context, m *tokenConfirmed) {
	if m.attempt != s.attempt || s.host.retired.Load() {
		return
	}
	s.metrics.tokens.Add(1)
	predecessors := slices.DeleteFunc(slices.Clone(m.issued.GetPredecessors()), func(p *metadata.Predecessor) bool {
		return p.GetNodeId() == s.node && p.GetGroup() == s.name
	})
	isOwnPredecessor := len(predecessors) < len(m.issued.GetPredecessors())
	s.resume(ctx, isOwnPredecessor)
	if !s.serving {
		s.since = s.env.Boot()
	}
	s.attempt, s.token, s.serving = nil, m.issued.GetToken(), true
	s.partitions = m.issued.GetPartitions()
	s.recordedResizable = m.recorded
	s.crashes.Watch()
	s.answerSearches(ctx)
	switch {
	case len(predecessors) > 0:
		s.inherit(ctx, predecessors, s.partitions)
	case isOwnPredecessor, s.host.perPartition && !m.recorded:
		s.recordOwner(ctx, s.token)
	case s.partitions != 0 && !m.recorded: // the last owner's program was resizable, and this one may not be
		s.recordOwner(ctx, s.token)
	}
	if s.host.singleton {
		s.addKey("", true)
	}
	for _, k := range s.allKeys() {
		s.settle(ctx, k)
	}
}
