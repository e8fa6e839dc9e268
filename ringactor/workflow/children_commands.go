package workflow

import (
	"encoding/binary"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// Several steps of a parent may use one id, for different runs. So all that it sends to a child carries the origin of
// the child's step, and reaches only the run that this step has started or joined.

// anyStep is the origin in what was sent below feature level 5, or by something other than a step.
const anyStep = 0

// The parent's side.

func (j *journal) originOf(child step) int64 {
	token := j.token(child)
	return seedFrom(binary.BigEndian.Uint64(token[:]))
}

// commandChild sends toCancel or toKill.
func (j *journal) commandChild(s step, command purpose) {
	if j.isUpgraded {
		j.t.Send(s.Name, s.Key, join{Purpose: command, Origin: j.originOf(s)}.message())
		return
	}
	method := cancelName
	if command == toKill {
		method = killName
	}
	j.t.Send(s.Name, s.Key, plain.NewType(plain.Name(s.Name, method), nil).Of([]byte("{}"), nil))
}

// addressed returns the message of a call. One to a child gets the origin, which the replay can't know yet.
func (j *journal) addressed(s freshStep) proto.Message {
	if s.Child == 0 {
		return s.message
	}
	text, _ := joinType.TextOf(s.message)
	m, _ := plain.For[join]().Decode(text) // the replay has encoded it
	m.Origin = j.originOf(j.steps[s.Child-1])
	return m.message()
}

// askToSettle calls the child that has sent the turn's message.
func (j *journal) askToSettle() {
	name, m := strings.TrimPrefix(j.t.Cause(), settlePrefix), join{Purpose: toSettle}
	if number, isCurrent := j.stepOf(name); isCurrent && number < j.Steps {
		j.load()
		m.Origin = j.originOf(j.steps[number])
	}
	kind, key := j.t.Sender()
	j.t.CallWith(kind, key, m.message(), ringactor.Named(settlePrefix+name))
}

// The child's side.

func (w waiter) isStep(parent string, origin int64) bool {
	return w.Parent == parent && (w.Origin == origin || w.Origin == anyStep || origin == anyStep)
}

// isAwaitedBy reports whether a step of the turn's sender waits for the run.
func (j *journal) isAwaitedBy(origin int64) bool {
	sender := senderOf(j.t)
	return slices.ContainsFunc(j.Waiters, func(w waiter) bool { return w.isStep(sender, origin) })
}

// isStrangerTo reports whether the run is open, and known not to be the child of a step. A run without an origin has
// replaced no other, and the step may have started it below feature level 5.
func (j *journal) isStrangerTo(origin int64) bool {
	return j.Phase.isOpen() && origin != anyStep && j.Origin != anyStep && j.Origin != origin && !j.isAwaitedBy(origin)
}

// onCommand is the turn of toCancel and toKill.
func (j *journal) onCommand(m join) error {
	obey, why := j.cancelFor, ErrCancelled
	if m.Purpose == toKill {
		obey, why = j.killFor, ErrKilled
	}
	switch {
	case slices.ContainsFunc(j.postponedOfStep(m.Origin), isStartOfChild):
		j.withdrawChild(m.Origin, why)
	case j.joinMustWait(m):
		turn.Urge(inner(j.t))
		return j.postponeJoin(m)
	}
	return obey(m.Origin)
}
