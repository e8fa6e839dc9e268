package workflow_test

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// A run has four turns, and each meets the switch in either position, as when leaders disagree about it.
func TestASwitchCountsOnlyWhenARunFirstAsks(t *testing.T) {
	var on bool
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (path string, _ error) {
		peek.Answer(w, func(string) (string, error) { return path, nil })
		for _, name := range []string{"a", "b", "a"} {
			if w.PatchedIf(name, on) {
				workflow.Do(w, work, name)
				path += name
			}
			if _, err := said.Receive(w, 0); err != nil {
				return "", err
			}
		}
		return path, nil
	})
	for positions := range 16 {
		isOn := func(turn int) bool { return positions>>turn&1 == 1 }
		run, want := d.run(fmt.Sprint(positions)), ""
		for turn, name := range []string{"a", "b", "a", ""} {
			on = isOn(turn)
			if turn == 0 {
				d.start(fmt.Sprint(positions), 0)
			} else {
				d.say(run, "")
			}
			if isOn(turn % 2) {
				want += name
			}
			for _, on = range []bool{false, true} {
				d.peek(run, "", "="+want)
			}
		}
		d.expect(run, "completed "+want+" <nil>")
	}
}

func TestAPatchThatIsOffLeavesNoTrace(t *testing.T) {
	isShipped, on := true, false
	d := newDesk(t, func(_ *desk, w *workflow.Run, round int) (string, error) {
		if isShipped && w.PatchedIf("extra", on) {
			workflow.Do(w, work, fmt.Sprint("extra", round))
		}
		if _, err := said.Receive(w, 0); err != nil || round == 3 {
			return "", err
		}
		return "", workflow.Continue(w, round+1)
	})
	run := d.start("a", 0)
	isShipped = false
	d.expect(run, "running")
	isShipped = true
	for _, on = range []bool{true, false, true, false} { // Continue asks again
		d.say(run, "")
	}
	d.expect(run, "completed")
	d.expectDone("extra1 extra3")
}
