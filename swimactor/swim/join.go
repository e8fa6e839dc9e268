package swim

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// Limits for seeds.
const (
	seedsMax         = 64
	seedAddressesMax = 64
	// joinedPauseMult times JoinIntervalMax is the time between attempts to reach the
	// remaining seeds once this node has joined through others.
	joinedPauseMult = 3
)

// seed is a configured name. joined is set once all nodes behind it are members.
type seed struct {
	name   string
	joined bool
}

// joiner contacts the seeds.
type joiner struct {
	core  *Core
	seeds []*seed
	timer *timer
	tries int // since the backoff began
}

// Join sets the seeds, replacing earlier ones, and starts to contact them:
// Output.Resolve requests their addresses, and Resolved provides them. Each seed is
// retried with backoff until the nodes behind it are members. A node without live
// members starts again with all seeds. Seeds beyond the 64th are ignored.
func (c *Core) Join(now time.Duration, seeds []string) Output {
	c.joiner.seeds = nil
	for _, name := range seeds {
		if len(c.joiner.seeds) < seedsMax && !slices.ContainsFunc(c.joiner.seeds, func(s *seed) bool { return s.name == name }) {
			c.joiner.seeds = append(c.joiner.seeds, &seed{name: name})
		}
	}
	c.joiner.tries = 0
	c.timers.cancel(c.joiner.timer)
	c.joiner.try(now)
	return c.takeOutput()
}

// try requests the addresses of the seeds that are not joined yet.
func (j *joiner) try(now time.Duration) {
	j.timer = nil
	if j.core.leave != nil || len(j.seeds) == 0 {
		return
	}
	alone := len(j.core.live) == 0
	for _, s := range j.seeds {
		if alone || !s.joined {
			j.core.out.Resolve = append(j.core.out.Resolve, s.name)
		}
	}
	pause := backoff.Policy{Min: j.core.cfg.JoinInterval, Max: j.core.cfg.JoinIntervalMax}.At(j.tries)
	j.tries++
	if !alone {
		pause = joinedPauseMult * j.core.cfg.JoinIntervalMax
	}
	j.timer = j.core.timers.add(now+j.core.jitter(pause), false, j.try)
}

// Resolved provides the addresses of a seed from Output.Resolve, or none if the
// lookup failed. All nodes behind a name are contacted. A peer whose node id isn't
// known has the id 0.
func (c *Core) Resolved(now time.Duration, name string, peers []Peer) Output {
	for _, s := range c.joiner.seeds {
		if s.name == name && c.leave == nil {
			c.joiner.contact(now, s, peers)
		}
	}
	return c.takeOutput()
}

func (j *joiner) contact(now time.Duration, s *seed, peers []Peer) {
	s.joined = len(peers) > 0
	for i, p := range peers {
		if i == seedAddressesMax {
			break
		}
		if p.ID == j.core.self.rec.ID || p.Address == j.core.self.rec.Address {
			continue
		}
		if m, known := j.core.byID[p.ID]; known && m.state.live() {
			continue
		}
		s.joined = false
		j.core.syncer.start(now, p, true)
	}
}

// resetBackoff is called after each complete synchronisation, so that a node that
// later loses all members retries its seeds quickly again.
func (j *joiner) resetBackoff() {
	if len(j.core.live) > 0 {
		j.tries = 0
	}
}
