package worlds_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// singletonLoad is a singleton that adds to a counter outside of the cluster, guarded by its token.
type singletonLoad struct {
	*coordination
	counter fencedCounter
	tokens  map[uint64]bool // that a run has had
	running int
}

func (s *singletonLoad) kind(c *coordination) ringactor.Kind {
	s.coordination, s.tokens = c, map[uint64]bool{}
	return ringactor.SingletonFunc("adder", s.run)
}

func (s *singletonLoad) run(ctx context.Context, on ringactor.Node, token uint64) error {
	i := slices.IndexFunc(s.Nodes(), func(n *testkit.Node) bool { return n.Up() && n.System() == on.System() })
	if i < 0 || s.over {
		<-ctx.Done()
		return nil
	}
	running := s.Nodes()[i].Running()
	s.Require("singleton: each run has its own token", !s.tokens[token], "token %d is used again", token)
	s.tokens[token] = true
	s.running++
	defer func() { s.running-- }()
	s.Sometimes("two singletons overlap", s.running > 1)
	for !s.over && testkit.Sleep(ctx, 100*time.Millisecond) == nil {
		s.counter.add(s.World, token, func() { s.work(ctx, running) })
	}
	<-ctx.Done()
	return nil
}

// progress holds once a single run is left, and the counter has accepted its token.
func (s *singletonLoad) progress() func(testkit.View) error {
	before := -1
	return func(testkit.View) error {
		if before < 0 || s.running != 1 {
			before = s.counter.writes
		}
		if s.counter.writes == before {
			return fmt.Errorf("%d run, and the counter stays at %d with token %d", s.running, before, s.counter.highest)
		}
		return nil
	}
}
