package worlds_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// The first key of a transaction remembers the answer of the second, and may be in any partition of the same kind.
func TestErasedAnswersLeaveAllPartitions(t *testing.T) {
	await.Medium(t)
	type profile struct{ Email string }
	testkit.Run(t, testkit.Scenario{For: time.Millisecond, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		var pairs [][2]string
		for i := range 6 {
			pairs = append(pairs, [2]string{fmt.Sprint("ann2xann", i), fmt.Sprint("ann", i)},
				[2]string{strconv.FormatUint(r.Uint64(), 36), strconv.FormatUint(r.Uint64(), 36)})
		}
		var scripts []func(context.Context, *node.Node) error
		for i, partitions := range []uint32{2, 1 + r.Uint32N(7)} {
			users := ringactor.Define[profile]([]string{"user", "visitor"}[i], ringactor.Partitions(partitions))
			if i == 0 || r.IntN(2) == 0 {
				ringactor.Unique(users, "email", func(p *profile) string { return p.Email })
			}
			visits := ringactor.DefineItems[uint64, profile](users, "visits")
			visit := ringactor.Handle(users, "Visit", func(t *ringactor.Turn, p *profile, email string) (profile, error) {
				p.Email = email
				visits.Put(t, 1, *p)
				return *p, nil
			})
			s.Kinds = append(s.Kinds, users.Kind)
			for _, keys := range pairs {
				scripts = append(scripts, func(ctx context.Context, n *node.Node) error {
					transact := func() error {
						return ringactor.TransactWithID(ctx, n, "once", visit.On(keys[0], keys[0]), visit.On(keys[1], keys[1]))
					}
					if err := transact(); err != nil {
						return err
					}
					if err := ringactor.Erase(ctx, n, users.Kind, keys[1]); err != nil {
						return err
					}
					if reason := ringactor.RefusalReason(transact()); reason != ringactor.ReasonErased {
						return fmt.Errorf("with %d partitions, the repeated transaction of %q has the reason %q", partitions, keys, reason)
					}
					return nil
				})
			}
		}
		s.Setup = func(w *testkit.World) {
			stage.Formed(w)
			w.RunFor(10 * time.Second)
			ended := 0
			for _, script := range scripts {
				w.Node(1).Go("erase", func(ctx context.Context, n *node.Node) error {
					err := script(ctx, n)
					w.Require("erasing: no answer is left", err == nil, "%v", err)
					ended++
					return nil
				})
			}
			w.Require("erasing: an erasure ends", w.RunUntil(func() bool { return ended == len(scripts) }, time.Minute), "%d have", ended)
		}
	}})
}
