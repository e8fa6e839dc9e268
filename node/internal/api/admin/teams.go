package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/records"
)

// team is the sender of a request if it has a role for Kafka's clients. Such a token sees what Kafka's protocol would
// show it: its own topics, groups and transactional ids. The zero value stands for any other sender, and hides nothing.
//
// A name that isn't the team's is refused before it is looked up, so the answer doesn't tell whether it exists. Lists are
// filtered before they are counted or cut into pages.
type team struct{ access.Principal }

type teamKey struct{}

func withTeam(r *http.Request, p access.Principal) *http.Request {
	ctx := fairshare.WithUser(r.Context(), p.Name)
	return r.WithContext(context.WithValue(ctx, teamKey{}, team{p}))
}

// withinShare lets all teams together run half as many requests as the API has slots, so that operators always get
// through.
func (s *Server) withinShare(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, limit := teamOf(r).Name, max(s.cfg.MaxRequests*2/5, 1) // its reserve makes that a half
		if !s.teamRequests.TryAdd(limit, name, 1) {
			w.Header().Set("Retry-After", "1")
			s.refuse(w, r, client.CodeBusy, "too many of the team's requests are being served already: try again")
			return
		}
		defer s.teamRequests.Add(name, -1)
		next.ServeHTTP(w, r)
	})
}

func teamOf(r *http.Request) team {
	t, _ := r.Context().Value(teamKey{}).(team)
	return t
}

func (t team) isLimited() bool { return t.Role.IsTeam() }

func (t team) seesTopic(name string) bool { return !t.isLimited() || t.Role.MayDescribeTopic(name) }

func (t team) seesOffsetsIn(topic string) bool { return !t.isLimited() || t.Role.MayConsume(topic) }

func (t team) seesGroup(name string) bool { return !t.isLimited() || t.Role.MayUseGroup(name) }

func (t team) seesTransactionalID(id string) bool {
	return !t.isLimited() || t.Role.MayUseTransactionalID(id)
}

func (t team) forbid(what, name string) error {
	message := fmt.Sprintf("the role of %s doesn't cover the %s %.260q", t.Name, what, name)
	return &client.Error{Code: client.CodeForbidden, Message: message}
}

// withheld replaces the texts of failures for a team, because they may name other topics, nodes or files.
const withheld = "the cluster can't answer now: try again, or ask an operator"

// aboutRequest lists the codes of the errors that are about the request itself.
var aboutRequest = []client.Code{
	client.CodeInvalid, client.CodeForbidden, client.CodeUnauthorized, client.CodeNotFound, client.CodeRefused,
	client.CodeTooLarge, client.CodeMediaType,
}

// censor replaces the text of an error that is about the cluster. It advises to try again only where that can help.
func (t team) censor(e *client.Error) *client.Error {
	if !t.isLimited() || slices.Contains(aboutRequest, e.Code) {
		return e
	}
	message := withheld
	switch partial, isPartial := errors.AsType[*records.PartialWriteError](e.Cause); {
	case isPartial:
		message = partial.Error()
	case errors.Is(e.Cause, access.ErrHeldBack):
		message = access.ErrHeldBack.Error()
	case e.Code == client.CodeUnknownOutcome:
		message = "the cluster hasn't answered, so it is unknown whether the request has taken effect"
	case e.Code == client.CodeInternal:
		message = "the request has failed, and may have taken effect: ask an operator to look at the node's log"
	case e.Code == client.CodeLimitExceeded:
		message = "the request exceeds a limit of the cluster: ask an operator"
	case e.Code.HTTPStatus() < http.StatusServiceUnavailable:
		message = "the cluster has refused the request: ask an operator"
	}
	return &client.Error{Code: e.Code, Message: message, Cause: e}
}

// censorRecords removes the errors of partitions that haven't answered.
func (t team) censorRecords(page *client.RecordPage) {
	for i := range page.Skipped {
		if skipped := &page.Skipped[i]; t.isLimited() && skipped.Unavailable {
			skipped.Why = "it doesn't answer"
		}
	}
}

// censorTopic removes the reasons of moves, which describe nodes and their disks.
func (t team) censorTopic(topic *client.Topic) {
	for i := range topic.Partitions {
		if p := &topic.Partitions[i]; t.isLimited() && p.Move != nil {
			p.Move = &client.TopicMove{From: p.Move.From, To: p.Move.To, Started: p.Move.Started}
		}
	}
}

// censorLog removes the texts of errors, which name files.
func (t team) censorLog(log *client.TopicLog) {
	if !t.isLimited() {
		return
	}
	for _, p := range log.Partitions {
		for _, replica := range p.Replicas {
			for i := range replica.Gaps {
				replica.Gaps[i].Why = ""
			}
			if c := replica.Cleaning; c != nil && c.Stalled != "" {
				c.Stalled = "ask an operator"
			}
		}
	}
}

// censorGroup removes the name of another token, and the text of a failure.
func (t team) censorGroup(g *client.KafkaGroup) {
	if !t.isLimited() {
		return
	}
	if g.Owner != t.Name {
		g.Owner = ""
	}
	if g.Problem != "" {
		g.Problem = withheld
	}
	censorQueue(g.Queue)
	for i := range g.Partitions {
		censorQueue(g.Partitions[i].Queue)
	}
}

func censorQueue(q *client.QueueFigures) {
	if q != nil && q.CopyFailure != "" {
		q.CopyFailure = "its dead letter topic: check that it exists and that its namer may produce to it, or ask an operator"
	}
}

// censorTransaction removes the topics and groups that another token has added under one of the team's ids. It also
// removes the number, because the gap between two numbers counts what the other teams have begun meanwhile.
func (t team) censorTransaction(tx *client.LogTransaction) {
	if tx != nil && t.isLimited() {
		tx.Number = 0
		tx.Topics = slices.DeleteFunc(tx.Topics, func(name string) bool { return !t.seesTopic(name) })
		tx.Groups = slices.DeleteFunc(tx.Groups, func(name string) bool { return !t.seesGroup(name) })
	}
}
