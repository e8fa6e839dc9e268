package journal

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Surroundings is all that a replay can learn from outside of its history. The answers may delay or refuse a new
// step, but never change the path to a step that is stored. The zero value is for a run from an export.
type Surroundings struct{ t *turn.Turn }

// Surroundings returns what a replay may ask of this turn.
func (j *Journal) Surroundings() Surroundings { return Surroundings{inner(j.Turn)} }

// Lingers reports whether work that the run has given up may still take effect.
func (j *Journal) Lingers() bool { return j.Surroundings().Lingers(j.Phase) }

// IsLive is false for a run from an export.
func (s Surroundings) IsLive() bool { return s.t != nil }

// Now returns the time of the turn. It needs live surroundings.
func (s Surroundings) Now() time.Time { return s.t.Time() }

// Lingers reports whether work that a run or its children have given up may still take effect.
func (s Surroundings) Lingers(phase stored.Phase) bool {
	return s.IsLive() && slices.ContainsFunc(turn.WorkOf(s.t), func(w turn.Work) bool {
		return w.Stage == turn.Lingering || w.Stage == turn.Open && phase == stored.Killed || strings.HasPrefix(w.Name, stored.SettlePrefix)
	})
}

// CheckActivity refuses an input that the activity's function would misread.
func (s Surroundings) CheckActivity(input proto.Message) error {
	if !s.IsLive() {
		return nil
	}
	return turn.CheckStart(s.t, input)
}

// Test returns nil outside of a harness and a simulation.
func (s Surroundings) Test() *boundary.Test {
	if !s.IsLive() {
		return nil
	}
	return turn.TestOf(s.t)
}

// Build identifies the executable. It is 0 in a simulation, where one executable plays all versions of an app.
func (s Surroundings) Build() uint32 {
	if s.Test() != nil && !turn.IsInHarness(s.t) {
		return 0
	}
	return programBuild
}
