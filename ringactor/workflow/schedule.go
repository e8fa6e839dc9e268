package workflow

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
)

// Schedule starts a run at each time of a cron expression, which is as in ringactor's Turn.Cron. It replaces
// the schedule of that name, and an empty expression removes it. The id of each run is the name, a slash,
// and the minute in UTC, such as nightly/2026-03-01T02:00Z.
func (w *Workflow[In, Out]) Schedule(ctx context.Context, n ringactor.Node, name, cron string, in In) error {
	if len(name) > maxName {
		return fmt.Errorf("%w: the name of a schedule has at most %d bytes", ringactor.ErrInvalid, maxName)
	}
	input, err := plain.For[In]().Encode(&in)
	if err != nil || len(input) > maxValue {
		return fmt.Errorf("%w: the input can't be stored, or has more than %d bytes: %w", ringactor.ErrInvalid, maxValue, cmp.Or(err, ringactor.ErrTooLarge))
	}
	_, err = w.schedule.Request(ctx, n, name, state{Cron: cron, Input: input})
	return asError(err)
}

// onSchedule sets the schedule of its key, or without a Cron removes it.
func (d *definition) onSchedule(t *ringactor.Turn, key *state, wanted state) (nothing, error) {
	switch {
	case key.Phase != "":
		return nothing{}, ringactor.Refuse(ErrConflict.Reason, "%.100q is the id of a run", t.Key())
	case wanted.Cron == "":
		t.Delete()
	default:
		key.Cron, key.Input = wanted.Cron, wanted.Input
		t.Cron("schedule", wanted.Cron, d.tick.Message(nothing{}))
	}
	return nothing{}, nil
}

func (d *definition) onTick(t *ringactor.Turn, key *state) error {
	t.Send(d.kind.Name, t.Key()+"/"+t.Time().UTC().Format("2006-01-02T15:04Z"), d.start.Of(key.Input, nil))
	return nil
}
