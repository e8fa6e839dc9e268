package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// trialLingers is for how long a suspect turn keeps the server to itself if its entry isn't committed. A
// goroutine that it has started has that long to end the process.
const trialLingers = 250 * time.Millisecond

var (
	errTrialWaits = errors.New("a suspect turn waits for its trial")

	failedCrashed   = protocol.NewFailed(partition.CodePanicked, messages.ReasonCrashed, "this input was set aside, because it keeps ending the process that runs it")
	failedSuspected = protocol.NewFailed(partition.CodePanicked, messages.ReasonCrashed, "this input was set aside for an operator, because processes kept dying while it ran")
	failedBlocked   = protocol.NewFailed(partition.CodePanicked, messages.ReasonBlocked, "this input was set aside, because the handler never returns from it")
	failedPutOff    = protocol.Failedf(partition.CodeUnavailable, "an earlier call of the handler has not returned yet, so this had no effect")
)

// screen keeps the handler from the inputs that have ended processes or have blocked it, and tells the node's
// guard which turns are open.
type screen struct {
	*shared
	watcher *watcher

	open    []openTurns  // of the batches that are not answered, in order
	running *crashes.Run // the turn that may not have returned yet
	// blocking is the id of that turn's piece if handlers were left behind on the node, and otherwise 0.
	blocking uint64

	trial      *crashes.Run // no other turn follows it until it is closed
	trialUntil time.Duration
	// mustWait says that the batch has met a suspect that can't be tried yet, and must be discarded.
	mustWait bool
}

type openTurns struct {
	batch *batch // nil while it is being filled
	runs  []*crashes.Run
}

func turnPiece(kind, key string, message *anypb.Any) crashes.Piece {
	return crashes.Piece{Sort: crashes.Turn, Kind: kind, Key: key, Type: string(message.MessageName()), Content: message.GetValue()}
}

// admit implements turn.Partition.Screen.
func (s *screen) admit(r *turn.Request) turn.Verdict {
	s.excuse()
	if !r.IsStep {
		s.returned()
	}
	if !s.crashes.ScreensTurns() && !s.cluster.blocked.any.Load() {
		return turn.Verdict{}
	}
	piece := turnPiece(s.p.Group.Kind, r.Key, r.Message)
	verdict, patience := s.cluster.blocked.judge(piece, s.env.Boot())
	switch verdict {
	case crashes.SetAside:
		return turn.Verdict{Condition: gate.SetAside, Why: failedBlocked}
	case crashes.Wait:
		return turn.Verdict{Condition: gate.PutOff, Why: failedPutOff}
	}
	// A call that blocks is known exactly. A crash isn't, and a step can't be tried without the others.
	if !r.IsStep {
		if v := s.beginRun(r, piece); !v.IsOpen() {
			return v
		}
	}
	if s.cluster.blocked.any.Load() {
		s.blocking = piece.ID()
		s.watcher.dog.patience.Store(int64(patience))
	}
	return turn.Verdict{}
}

// beginRun tells the node's guard of a turn, unless the guard stops it.
func (s *screen) beginRun(r *turn.Request, piece crashes.Piece) turn.Verdict {
	piece.Failures = r.Pending.GetFailures() + r.Delivered.GetFailures()
	var verdict crashes.Verdict
	s.running, verdict = s.crashes.Begin(piece)
	switch verdict {
	case crashes.SetAside:
		return turn.Verdict{Condition: gate.SetAside, Why: failedCrashed}
	case crashes.Suspected:
		return turn.Verdict{Condition: gate.Suspected, Why: failedSuspected}
	case crashes.Paused:
		return turn.Verdict{Condition: gate.AppPaused}
	case crashes.Wait:
		s.mustWait = true
		return turn.Verdict{Condition: gate.PutOff, Why: failedPutOff} // nobody sees it
	}
	s.keep(s.running)
	return turn.Verdict{}
}

func (s *screen) keep(run *crashes.Run) {
	if run == nil {
		return
	}
	if n := len(s.open); n == 0 || s.open[n-1].batch != nil {
		s.open = append(s.open, openTurns{})
	}
	last := &s.open[len(s.open)-1]
	last.runs = append(last.runs, run)
	if run.OnTrial() {
		s.trial = run
	}
}

// returned is called when the last turn is over.
func (s *screen) returned() {
	if s.running != nil {
		s.running.Return()
		s.running, s.trialUntil = nil, s.env.Boot()+trialLingers
	}
	s.excuse()
}

// excuse notes that the app's code has returned in time from its last input.
func (s *screen) excuse() {
	if s.blocking != 0 {
		s.cluster.blocked.excuse(s.blocking)
		s.watcher.dog.patience.Store(0)
		s.blocking = 0
	}
}

// endsBatch reports whether the batch is to get no further turn.
func (s *screen) endsBatch() bool { return s.trial != nil || s.mustWait }

// filled is called when a batch has all its turns.
func (s *screen) filled(b *batch) {
	if n := len(s.open); n > 0 && s.open[n-1].batch == nil {
		s.open[n-1].batch = b
	}
}

// allowsBatch reports whether a batch may begin. If not, it makes sure that the server goes on later.
func (s *screen) allowsBatch(ctx actor.Context) bool {
	if s.trial != nil && s.env.Boot() >= s.trialUntil {
		s.trial.Close()
		s.trial = nil
	}
	if s.trial == nil && !s.crashes.HoldsTurns() {
		return true
	}
	s.wakeIn(ctx, crashes.AskAgain)
	return false
}

// answered acquits the turns of a batch.
func (s *screen) answered(b *batch) {
	i := slices.IndexFunc(s.open, func(o openTurns) bool { return o.batch == b })
	if i < 0 {
		return
	}
	for _, run := range s.open[i].runs {
		run.Acquit()
		if run == s.trial {
			s.trial = nil
		}
	}
	s.open = slices.Delete(s.open, i, i+1)
}

// forgetInFlight closes the turns whose batches were discarded.
func (s *screen) forgetInFlight() {
	for _, o := range s.open {
		for _, run := range o.runs {
			run.Close()
		}
	}
	if s.blocking != 0 {
		s.watcher.dog.patience.Store(0)
	}
	s.open, s.running, s.blocking, s.trial, s.mustWait = nil, nil, 0, nil, false
}

// putsOff reports whether a request is to wait, because the handler may be about to return from it after all.
func (s *screen) putsOff(r *request) bool {
	if !s.cluster.blocked.any.Load() || r.Caller == nil || r.OfRuntime || r.Refusal != nil {
		return false
	}
	verdict, _ := s.cluster.blocked.judge(turnPiece(s.p.Group.Kind, r.Key, r.Message), s.env.Boot())
	return verdict == crashes.Wait
}
