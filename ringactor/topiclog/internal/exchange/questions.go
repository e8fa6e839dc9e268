package exchange

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// This file lets one request ask a node for the bounds of many logs that it leads:
//
//	caller ─AskAll─▶ own exchange ─a Request for each node─▶ its exchange ─a Request for each log─▶ replicas
//
// Each replica answers as if it had been asked alone. A question that fails or takes too long only leaves a hole in
// the answer, and the caller learns the reason by asking that partition by itself.

const (
	// MaxQuestions limits the questions in one request.
	MaxQuestions = 1024
	// maxOpenQuestions limits those that the replicas of a node have yet to answer.
	maxOpenQuestions = 64 * MaxQuestions
	// maxBoundsBytes limits one answer, because each log may list many open transactions.
	maxBoundsBytes = 256 << 10
)

// AskAll sends some requests at once. Its sender gets an [Answers] when all have been answered, or after Timeout.
type AskAll struct {
	Requests []Addressed
	Timeout  time.Duration
}

// Addressed is a request for the exchange of a node, which may be this one.
type Addressed struct {
	To      *actor.PID
	Request *logpb.Request
}

// Answers has an element for each request of an [AskAll].
type Answers []Result

// Result is what [actors.Ask] has returned.
type Result struct {
	Answer any
	Err    error
}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (*AskAll) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet if the caller has left.
func (Answers) IgnoreDeadLetterLogging() {}

// askAll calls then once, even if there is no request.
func askAll(ctx actor.Context, requests []Addressed, timeout time.Duration, then func(Answers)) {
	answers, open := make(Answers, len(requests)), len(requests)
	if open == 0 {
		then(answers)
	}
	for i, r := range requests {
		actors.Ask(ctx, r.To, r.Request, timeout, func(res any, err error) {
			answers[i] = Result{res, err}
			open--
			if open == 0 {
				then(answers)
			}
		})
	}
}

// answerQuestions passes each question of a request on to its replica, and waits for them until the request's timeout.
func (e *exchange) answerQuestions(ctx actor.Context, m *logpb.Request) {
	if len(m.Questions) > MaxQuestions || e.openQuestions+len(m.Questions) > maxOpenQuestions {
		ctx.Respond(&partition.Failed{Code: partition.CodeBusy, Message: "too many questions are waiting for answers"})
		return
	}
	answer := &logpb.Answer{Bounds: make([]*logpb.Bounds, len(m.Questions))}
	var requests []Addressed
	var asked []*logpb.Bounds
	for i, q := range m.Questions {
		answer.Bounds[i] = &logpb.Bounds{}
		if port := e.ports[partitionID{q.GetTopicId(), q.GetPartition()}]; port != nil {
			request := &logpb.Request{Hint: q.GetHint(), WantsUndecided: q.GetWantsUndecided()}
			requests = append(requests, Addressed{port.PID, request})
			asked = append(asked, answer.Bounds[i])
		}
	}
	caller := ctx.Sender()
	e.openQuestions += len(requests)
	askAll(ctx, requests, timeoutOf(m), func(results Answers) {
		e.openQuestions -= len(results)
		room := maxBoundsBytes
		for i, r := range results {
			if a, ok := r.Answer.(*logpb.Answer); ok && a.SizeVT() <= room {
				room -= a.SizeVT()
				asked[i].Start = a.Start
				asked[i].End = a.End
				asked[i].Undecided = a.Undecided
			}
		}
		ctx.Send(caller, answer)
	})
}
