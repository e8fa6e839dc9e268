package workflow

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
)

// issue stores a step and starts its work. A step that is taken again keeps its identity, unless it was refused.
func (j *journal) issue(s freshStep) {
	isNew := s.number == len(j.steps)
	if isNew {
		j.steps = append(j.steps, step{})
	}
	isNewWork := isNew || j.wasRefused(s.number)
	if isNewWork {
		j.identify(&s, isNew)
	}
	j.tellStep(&s)
	since := j.Arrivals
	switch name := j.workName(s.number); {
	case s.Sort == Timer && (s.Lost || s.isFixed):
		j.setTimer(name, s.due.Sub(j.t.Time()))
	case s.Sort == Timer:
		j.setTimer(name, s.delay)
	case s.Sort == Cancellation:
		j.revoke(s.target)
	case s.Sort == Updated:
		s.Error = s.result.err.shortened(shownBytes)
		j.answerUpdate(s.target, s.result)
	case s.Sort == Wait:
		j.Waits = append(j.Waits, s.number)
	case s.Sort == Child:
		s.Joins = !isNewWork && j.isUpgraded
		j.startChild(s, isNewWork)
	case s.Sort == Called && isNewWork:
		j.t.CallWith(s.kind, s.Key, j.addressed(s), append(slices.Clip(s.options), ringactor.Named(name))...)
	case s.Sort == Called:
		j.awaitAgain(s)
	case s.Sort == Activity && (isNewWork || s.hasID()):
		j.t.RunWith(s.message, append(slices.Clip(s.options), ringactor.Named(name), turn.WithID(j.activityID(s)))...)
	case s.Sort == Activity:
		j.failAsLost(s)
	}
	if s.Lost && j.hasCancelled(s.number) { // the cancellation may be lost as well
		j.revoke(s.number)
	}
	if !isNew && j.isUpgraded {
		s.Since = since
	}
	s.Again, s.Lost = false, false
	j.putStep(s.number, s.step)
}

// identify gives a step what tells its new work from all other work.
func (j *journal) identify(s *freshStep, isNew bool) {
	identity := step{Name: s.Name, Input: s.hash, Twins: s.number} // below feature level 5 the journal has no inputs
	if j.isUpgraded && s.Input == 0 && s.hash != 0 {
		identity.Twins = j.count(s.Name, s.hash)
		s.Input, s.Twins = s.hash, identity.Twins
	}
	if s.Sort == Child && s.Key == "" {
		token := j.token(identity)
		s.Key = fmt.Sprintf("%s/%x", cut(j.id, maxIDPrefix), token[:8])
	}
	if s.Child > 0 {
		s.Key = j.steps[s.Child-1].Key
	}
	j.Bytes += len(s.Key)
	if !j.isUpgraded {
		return
	}
	if !isNew {
		s.ID, s.Refusals = "", s.Refusals+1
	}
}

// count returns how many steps have a name and an input.
func (j *journal) count(name string, input uint32) (count int) {
	for i := range j.steps {
		if j.steps[i].Input == input && j.steps[i].Name == name {
			count++
		}
	}
	return count
}

// maxIDPrefix is how many bytes of its parent's id begin the id of a child, so that Step.Key has all of that.
const maxIDPrefix = 100

// token identifies the work of a step. It is derived and not drawn, so a step that is taken once more after a restore
// or a repair gets the same one, even under another number. Ids that are in use depend on how it is computed.
func (j *journal) token(s step) [sha256.Size]byte {
	start := j.Started.UnixMilli()
	return sha256.Sum256(fmt.Appendf(nil, "%s %q %d %d %d %s %q %d %d",
		j.d.kind.Name, j.id, cmp.Or(j.Seed, start), j.Generation-start, s.Twins, s.Name, s.Key, s.Input, s.Refusals))
}

// hasID reports whether the id of an activity is known.
func (s step) hasID() bool { return s.ID != "" || s.Input != 0 }

// activityID has the form of a random UUID. It is empty if the runtime is to draw one.
func (j *journal) activityID(s freshStep) string {
	if s.ID != "" || s.Input == 0 {
		return s.ID
	}
	b := j.token(s.step)
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

func (j *journal) setTimer(name string, d time.Duration) {
	j.t.Remind(name, d, timerNamed(name))
}

func timerNamed(name string) proto.Message { return timerType.Of(strconv.AppendQuote(nil, name), nil) }

// revoke asks the work of a step to end early.
func (j *journal) revoke(number int) {
	switch s := j.steps[number]; s.Sort {
	case Timer:
		j.t.Cancel(j.workName(number))
	case Activity:
		j.t.CancelRun(j.workName(number))
	case Child:
		j.commandChild(s, toCancel)
	}
}

// awaitAgain takes a call again without sending it.
func (j *journal) awaitAgain(s freshStep) {
	if a := j.lastNews(s.number); a != nil && a.Sort == late {
		j.add(arrival{Sort: outcome, Step: s.number, Value: a.Value, Error: a.Error, Refused: a.Refused})
		return
	}
	isOpen := turn.AwaitAgain(inner(j.t), j.workName(s.number), s.options...)
	if !isOpen {
		j.failAsLost(s)
	}
}

func (j *journal) failAsLost(s freshStep) {
	j.add(arrival{Sort: outcome, Step: s.number, Error: newError(lost, fmt.Sprintf("%s may have taken effect, but its outcome can no longer be known", s.step))})
}

// lastNews returns the last arrival about a step since it was started, or nil.
func (j *journal) lastNews(number int) *arrival {
	for i := len(j.arrivals) - 1; i >= j.steps[number].Since; i-- {
		if a := &j.arrivals[i]; a.Step == number && (a.Sort == outcome || a.Sort == retried || a.Sort == late) {
			return a
		}
	}
	return nil
}

// wasRefused reports whether a step has ended with a definite no, so that taking it again is new work.
func (j *journal) wasRefused(number int) bool {
	s, a := j.steps[number], j.lastNews(number)
	return !s.Lost && a != nil && a.Error != nil && (a.Refused || s.Sort != Child && !isUncertain(a.Error))
}

// canRepeat reports whether a failed step can be taken again without doing its work twice. A child sees to that itself.
func (j *journal) canRepeat(number int, open []turn.Work) bool {
	switch s := j.steps[number]; {
	case j.wasRefused(number) || s.Sort == Child:
		return true
	case s.Sort == Activity:
		return s.hasID()
	}
	a, name := j.lastNews(number), j.workName(number)
	return a != nil && a.Error == nil || slices.ContainsFunc(open, func(w turn.Work) bool { return w.Name == name })
}
