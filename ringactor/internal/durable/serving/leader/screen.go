package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// trialLingers is how long the server runs nothing else after a turn that is suspected of crashing the process, unless
// the turn's entry is committed earlier. A goroutine that the turn has started has that long to cause the crash.
const trialLingers = 250 * time.Millisecond

var (
	errTrialWaits = errors.New("a suspect turn waits for its trial")

	failedCrashed   = protocol.NewFailed(partition.CodePanicked, messages.ReasonCrashed, "this input was set aside, because it keeps ending the process that runs it")
	failedSuspected = protocol.NewFailed(partition.CodePanicked, messages.ReasonCrashed, "this input was set aside for an operator, because processes kept dying while it ran")
	failedBlocked   = protocol.NewFailed(partition.CodePanicked, messages.ReasonBlocked, "this input was set aside, because the handler never returns from it")
	failedPutOff    = protocol.Failedf(partition.CodeUnavailable, "an earlier call of the handler has not returned yet, so this had no effect")
)

// screen is the part of the server that keeps poisonous inputs from the handler: inputs that have crashed processes, or
// have blocked the handler. It also tells the node's crash guard which turns are under way, so that a crash can be
// blamed on them.
type screen struct {
	*shared
	watcher *watcher

	open    []openTurns  // the turns of the unanswered batches, in order
	running *crashes.Run // the turn that may not have returned yet
	// blocking identifies the input of the running turn if any handler call was left behind on this node,
	// and is 0 otherwise.
	blocking uint64

	trial      *crashes.Run // the suspect turn on trial; no other turn runs until it is closed
	trialUntil time.Duration
	// mustWait says that the batch must be discarded, because it has met an input that is suspected of a crash and
	// can't be tried yet.
	mustWait bool
}

type openTurns struct {
	batch *batch // nil while the batch is still being evaluated
	runs  []*crashes.Run
}

func turnPiece(kind, key string, message *anypb.Any) crashes.Piece {
	return crashes.Piece{Sort: crashes.Turn, Kind: kind, Key: key, Type: string(message.MessageName()), Content: message.GetValue()}
}

// admit decides whether the handler may get an input, given earlier crashes and blocked calls. It implements
// turn.Partition.Screen.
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
	// A blocked call can be blamed on one step of a transaction. A crash can't, because a step can't be tried without
	// the other steps.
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

// beginRun registers a turn with the node's crash guard, and returns the guard's verdict on whether it may run.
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
		return turn.Verdict{Condition: gate.PutOff, Why: failedPutOff} // the batch is discarded, so nobody sees this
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

// returned tells the crash guard that the handler has returned from the latest turn.
func (s *screen) returned() {
	if s.running != nil {
		s.running.Return()
		s.running, s.trialUntil = nil, s.env.Boot()+trialLingers
	}
	s.excuse()
}

// excuse stops holding earlier blocked calls against the last input, because the app's code has now returned from it in time.
func (s *screen) excuse() {
	if s.blocking != 0 {
		s.cluster.blocked.excuse(s.blocking)
		s.watcher.dog.patience.Store(0)
		s.blocking = 0
	}
}

// endsBatch reports whether the batch must take no further turn, because it has met an input that is suspected of a crash.
func (s *screen) endsBatch() bool { return s.trial != nil || s.mustWait }

// filled assigns the turns that were just run to their batch, once it is complete.
func (s *screen) filled(b *batch) {
	if n := len(s.open); n > 0 && s.open[n-1].batch == nil {
		s.open[n-1].batch = b
	}
}

// allowsBatch reports whether a batch may begin, which it can't while work that is suspected of a crash is tried
// alone. In that case it sets a timer to ask again.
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

// answered tells the crash guard that the turns of an answered batch have caused no crash.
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

// putsOff reports whether a request must wait, because an earlier call of the handler is blocked and may still return.
func (s *screen) putsOff(r *request) bool {
	if !s.cluster.blocked.any.Load() || r.Caller == nil || r.OfRuntime || r.Refusal != nil {
		return false
	}
	verdict, _ := s.cluster.blocked.judge(turnPiece(s.p.Group.Kind, r.Key, r.Message), s.env.Boot())
	return verdict == crashes.Wait
}
