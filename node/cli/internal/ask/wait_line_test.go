//go:build long

package ask

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// waitStep is a failed check, so many seconds after the command began.
type waitStep struct {
	second        int
	stage, detail string
}

func showSteps(terminal bool, steps ...waitStep) string {
	var out strings.Builder
	var now time.Time
	l := &waitLine{out: &out, terminal: terminal, now: func() time.Time { return now }}
	for _, s := range steps {
		now = time.Unix(int64(s.second), 0)
		l.show(&stageError{s.stage, errors.New(s.detail)})
	}
	l.end()
	return out.String()
}

func TestWaitLine(t *testing.T) {
	forming := []waitStep{{0, "starting", "refused"}, {1, "starting", "no leader"}, {2, "1 of 2", "behind"}}
	stuck := []waitStep{{0, "starting", "refused"}, {14, "1 of 2", "behind"}, {15, "1 of 2", "behind"}, {29, "1 of 2", "behind"}, {30, "1 of 2", "a\x1b\nb"}, {60, "1 of 2", "a\x1b\nb"}}
	redrawn := func(text string) string { return eraseLine + wrapOff + "waiting: " + text + wrapOn }
	for _, c := range []struct{ got, want string }{
		{showSteps(true), ""},
		{showSteps(false, forming...), "waiting: starting\n"},
		{showSteps(true, forming...), redrawn("starting") + redrawn("1 of 2") + eraseLine},
		{showSteps(false, stuck...), "waiting: starting\nwaiting: 1 of 2\nwaiting: 1 of 2 (a\\u001b\\u000ab)\n"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
