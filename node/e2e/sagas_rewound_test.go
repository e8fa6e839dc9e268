//go:build long

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// These runs have completed once, and were then rewound to the first of their two activities. Their result is the ids
// of both. The second one is a charge, so it must keep its id whenever it comes again. Only released data has these
// patterns: after a change of leaders, a rewind may have to wait minutes for an earlier attempt.

// rewoundAndOpen retries its first activity under a new id, and has yet to repeat the charge.
var rewoundAndOpen = sagaPattern{
	name: "rewound-open",
	begin: func(s *saga) {
		completeOnce(s)
		s.do(func() error { return os.Remove(filepath.Join(s.c.permits, s.id)) })
		rewind(s, workflow.NewID)
		id := s.pending("saga", client.PlaceActivities).ActivityID
		s.do(func() error { return s.ask("diary", s.id, "Note", id, new(int)) })
	},
	goOn: func(s *saga) { wasRewound(s, 1, workflow.Running, 2) },
	finish: func(s *saga) {
		s.permit()
		if notes := s.notes(4); s.err == nil {
			shipped, charged, _ := strings.Cut(notes[2], " ")
			isNewID(s, notes[3], shipped)
			s.returns(notes[3] + " " + charged)
			s.hasNoted("begin", "end", notes[2], notes[3], "end")
		}
	},
}

// rewoundAndEnded has completed again with the same ids. At its finish it is rewound a second time.
var rewoundAndEnded = sagaPattern{
	name: "rewound-ended",
	begin: func(s *saga) {
		completeOnce(s)
		rewind(s, workflow.SameID)
	},
	goOn: func(s *saga) {
		wasRewound(s, 1, workflow.Completed, 4)
		if notes := s.notes(3); s.err == nil {
			s.returns(notes[2])
			s.hasNoted("begin", "end", notes[2], "end")
		}
	},
	finish: func(s *saga) {
		s.permit()
		rewind(s, workflow.NewID)
		wasRewound(s, 2, workflow.Completed, 4)
		var result string
		s.do(func() error { return s.ask("saga", s.id, "Result", struct{}{}, &result) })
		if notes := s.notes(3); s.err == nil {
			shipped, charged, _ := strings.Cut(notes[2], " ")
			again, _, _ := strings.Cut(result, " ")
			isNewID(s, again, shipped)
			s.returns(again + " " + charged)
			s.hasNoted("begin", "end", notes[2], "end", "end")
		}
	},
}

// completeOnce notes the run's first result in its diary.
func completeOnce(s *saga) {
	s.permit()
	s.send("Start", map[string]any{"Pattern": "rewound", "Diary": s.id})
	s.isIn(workflow.Completed)
	var result string
	s.do(func() error { return s.ask("saga", s.id, "Result", struct{}{}, &result) })
	s.do(func() error { return s.ask("diary", s.id, "Note", result, new(int)) })
}

func rewind(s *saga, id workflow.IDChoice) {
	s.send("_Rewind", workflow.Rewind{To: "Ship", ID: id, MayRepeat: []string{"Charge", "diary.Note"}})
}

func wasRewound(s *saga, times int, phase workflow.Phase, steps int) {
	s.awaitStatus(fmt.Sprintf("%s with %d steps after %d rewinds", phase, steps, times), func(got workflow.Status) bool {
		return got.Phase == phase && got.Steps == steps && strings.Count(fmt.Sprint(got.Notes), "rewound by") == times
	})
}

func isNewID(s *saga, id, former string) {
	s.do(func() error {
		if id == "" || id == former {
			return fmt.Errorf("the activity has the id %q, want another one than %q", id, former)
		}
		return nil
	})
}
