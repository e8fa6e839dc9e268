package testkit

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// TurnModel defines how long actors take to handle a message. With the zero model a turn takes no time.
type TurnModel struct {
	// Usual is the time of a quarter of the turns; the others take none.
	Usual Dist
	// Slow is the time of turns that do heavy work: those of state machines and of snapshots that are saved, sent, received and restored.
	// Any other actor takes it once in a thousand turns, as where the process or the machine is busy.
	Slow Dist
}

// time returns a function that draws the duration of each turn, or nil for the zero model.
func (m TurnModel) time(r *rand.Rand) func(*world.Host, string) time.Duration {
	if m == (TurnModel{}) {
		return nil
	}
	return func(_ *world.Host, actor string) time.Duration {
		heavy := strings.HasSuffix(actor, "/apply") || strings.HasPrefix(actor, actors.NameSnapshots+"/")
		switch draw := r.IntN(4000); {
		case heavy || draw < 4:
			return m.Slow.Draw(r)
		case draw < 1000:
			return m.Usual.Draw(r)
		}
		return 0
	}
}

// withSlowAppliers adds the world's applyTimes to the times of a model, which may be nil.
func (w *World) withSlowAppliers(model func(*world.Host, string) time.Duration) func(*world.Host, string) time.Duration {
	return func(h *world.Host, actor string) (d time.Duration) {
		if model != nil {
			d = model(h, actor)
		}
		if len(w.applyTimes) > 0 && strings.HasSuffix(actor, "/apply") {
			d += w.applyTimes[h.ID()]
		}
		return d
	}
}
