package testkit

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// lowValues are what a seed may choose for each limit that has no setting.
var lowValues = [lowered.Count][]int64{
	lowered.EntryRequests:         {1, 2, 5},
	lowered.EntryBytes:            {200, 1 << 10},
	lowered.OpenRequests:          {8, 32},
	lowered.RepliesBytes:          {1, 100},
	lowered.PassiveBytes:          {1, 300},
	lowered.SharedAnswerBytes:     {1},
	lowered.Fetchers:              {1},
	lowered.RemindersAtOnce:       {1, 2},
	lowered.ListedCancels:         {1},
	lowered.Inbox:                 {1, 2, 6},
	lowered.RetriesAtOnce:         {1},
	lowered.DeliveryMessages:      {1, 3},
	lowered.ConfirmedPerEntry:     {1, 3},
	lowered.EventsDroppedPerEntry: {1, 4},
	lowered.PageKeys:              {1, 2},
	lowered.ExportRecordBytes:     {1},
	lowered.HoldLifetime:          {int64(time.Millisecond), int64(20 * time.Millisecond), int64(300 * time.Millisecond)},
	lowered.StepRecords:           {2, 8},
	lowered.FillBytes:             {1, 500},
	lowered.BacklogBytes:          {100, 1 << 10},
	lowered.MaxBacklogBytes:       {2 << 10},
	lowered.RequestsInFlight:      {1, 4},
	lowered.RequestsBytes:         {1, 300},
	lowered.CheckpointChanges:     {4, 30},
	lowered.ScrubInterval:         {int64(2 * time.Second)},
	lowered.ScrubPartBytes:        {200},
}

// drawLimits lowers none, a few or most of the limits, because one can keep a world from reaching
// another.
func drawLimits(r *rand.Rand) *lowered.Limits {
	var l lowered.Limits
	share := oneOf(r, 0, 0.15, 0.3, 0.6)
	for name, values := range lowValues {
		if len(values) == 0 {
			continue
		}
		if value := oneOf(r, values...); r.Float64() < share {
			l[name] = value
		}
	}
	if r.IntN(2) == 0 { // a scan or an export of one page meets no fault halfway
		l[lowered.PageKeys] = 1
	}
	return &l
}

// lowerLimits draws the limits of a varied world with the kit's own durable kinds. An app's kinds
// keep the limits that its author was promised.
func (w *World) lowerLimits() {
	s := &w.scenario
	if s.lowLimits && len(s.Kinds) == 0 && s.KindsOf == nil {
		w.load.Limits = drawLimits(w.SeededRand("limits"))
	}
}

// raiseLimits gives their usual values back to the limits that act as faults: with them a backup
// or a split may never succeed.
func (w *World) raiseLimits() {
	if l := w.load.Limits; l != nil {
		l[lowered.HoldLifetime], l[lowered.MaxBacklogBytes] = 0, 0
	}
}

// aimAtHolds pauses the node that takes a backup while its holds begin, for longer than they last.
// Otherwise its copies would follow so closely that even a short hold would rarely lapse before.
func (c *chaos) aimAtHolds(r *rand.Rand) {
	w := c.world
	lifetime := w.load.Limits.Duration(lowered.HoldLifetime, time.Hour)
	if lifetime == time.Hour || w.scenario.Chaos.Fixed != nil {
		return
	}
	var last uint64 // the cut that was seen last
	w.On(Match{Kind: "turn", Message: (*durable.Hold)(nil)}, func(e Event) {
		hold := e.Message.(*durable.Hold)
		if hold.GetId() == last {
			return
		}
		if last = hold.GetId(); r.IntN(3) == 0 {
			return
		}
		w.After(time.Duration(r.Int64N(int64(time.Millisecond))), func() {
			if f := (Fault{At: w.Now(), Kind: "pause", Node: cmp.Or(e.From, e.Node), During: lifetime + 300*time.Millisecond}); !c.faultsOver {
				c.injected = append(c.injected, f)
				c.inject(f)
			}
		})
	})
}
