package raftnode

import (
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/testkit/network"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

func (w *world) setRoundTrip(roundTrip time.Duration) {
	w.net.SetModel(network.Model{Latency: sim.Dist{Min: roundTrip / 2, Tail: roundTrip / 200, Max: roundTrip}})
}

// A follower's read takes two round trips, which here is longer than the time after which it asks again.
func TestEveryNodeReadsOnLongLinks(t *testing.T) {
	for _, c := range []struct{ election, roundTrip time.Duration }{
		{time.Second, 160 * time.Millisecond},
		{time.Second, 333 * time.Millisecond},
		{150 * time.Millisecond, 30 * time.Millisecond},
		{150 * time.Millisecond, 50 * time.Millisecond},
	} {
		t.Run(fmt.Sprint(c.roundTrip, " of ", c.election), func(t *testing.T) {
			simulate(t, Config{ElectionTimeout: c.election}, func(w *world) {
				w.setRoundTrip(c.roundTrip)
				for i := range 5 * len(w.members) {
					h := w.members[i/5]
					w.must(h.call(h.count))
					began := w.Now()
					w.must(h.call(func(ctx context.Context) error {
						_, err := h.Query(ctx, wrapperspb.Int64(0))
						return err
					}))
					took := w.Now() - began
					w.require("the first answer counts", took < 3*c.roundTrip, "a read on node %d took %v", h.ID(), took)
				}
			})
		})
	}
}
