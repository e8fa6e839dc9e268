package transactions

import (
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/pattern"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// These are the states that our transactions can have.
const empty, ongoing, completeCommit, completeAbort = "Empty", "Ongoing", "CompleteCommit", "CompleteAbort"

// allStates also has those in which Kafka writes markers, or removes an id.
var allStates = []string{empty, ongoing, completeCommit, completeAbort, "PrepareCommit", "PrepareAbort", "PrepareEpochFence", "Dead"}

// listedCost is the memory that an id takes in a list, without its text.
const listedCost = 64

func stateOf(p *ledger.Producer) string {
	switch {
	case p.Open != nil:
		return ongoing
	case p.Last == ledger.Open:
		return empty
	case p.Last == ledger.Committed:
		return completeCommit
	}
	return completeAbort // readers treat a lost transaction like an aborted one
}

// each calls visit for the ledger's producers, or only for those with an open transaction. It also passes the ledger's time.
func (h *Handlers) each(ctx context.Context, onlyOpen bool, visit func(p *ledger.Producer, nowMs int64) error) error {
	for from := ""; ; {
		page, err := h.Ledger.List(ctx, &ledger.List{OnlyOpen: onlyOpen, From: from})
		if err != nil {
			return err
		}
		for _, p := range page.Producers {
			if err := visit(p, page.NowMs); err != nil {
				return err
			}
		}
		from = page.Next
		if from == "" {
			return nil
		}
	}
}

// ListTransactions serves versions 0 to 2 (KIP-664). It filters by state and by producer, from version 1 on by duration
// (KIP-994), and from version 2 on by a pattern for the id (KIP-1152).
//
// In Kafka each broker lists the ids that it coordinates, and clients ask all brokers and join the answers.
//
// Here every node can see all ids, and lists those that FindCoordinator sends to it. Only open transactions pass a filter by
// duration. Kafka also lists those that began so long ago and have ended.
func (h *Handlers) ListTransactions(c *wire.Call, r *kmsg.ListTransactionsRequest, out *kmsg.ListTransactionsResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, toolsTimeout)
	defer cancel()
	f, err := filterOf(r)
	if refusal := c.CheckSignedIn(); refusal != nil {
		err = refusal
	}
	if err == nil {
		view, bytes := h.Brokers.ForListener(c.ListenerIndex()), 0
		err = h.each(ctx, f.wantsOnlyOpen(), func(p *ledger.Producer, nowMs int64) error {
			if view.ForKey(p.Id).NodeID != view.Self.NodeID || !c.MayDescribeTransaction(p.Id) || !f.passes(p, nowMs) {
				return nil
			}
			out.TransactionStates = append(out.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: p.Id, ProducerID: p.Identity.Producer, TransactionState: stateOf(p),
			})
			bytes += listedCost + len(p.Id)
			if bytes > maxAnswerBytes {
				return errLongAnswer
			}
			return c.GrowAnswer(bytes)
		})
	}
	if err != nil {
		out.TransactionStates, out.ErrorCode = nil, errcode.Of(err, kerr.CoordinatorLoadInProgress)
		return
	}
	out.UnknownStateFilters = f.unknownStates
}

// maxAnswerBytes limits an answer with many ids, topics or producers. No retry could find the memory for a much larger one.
const maxAnswerBytes = 16 << 20

var errLongAnswer = errcode.Refuse(kerr.PolicyViolation, "the answer would have more than %d MiB: ask for less", maxAnswerBytes>>20)

// A filter has the conditions of a ListTransactions. An empty set, a negative duration and a nil pattern pass everything.
type filter struct {
	states        map[string]bool
	unknownStates []string
	producers     map[int64]bool
	longerThanMs  int64
	ids           *regexp.Regexp
}

func filterOf(r *kmsg.ListTransactionsRequest) (filter, error) {
	f := filter{states: map[string]bool{}, producers: map[int64]bool{}, longerThanMs: r.DurationFilterMillis}
	for _, state := range r.StateFilters {
		if !slices.Contains(allStates, state) && !f.states[state] {
			f.unknownStates = append(f.unknownStates, state)
		}
		f.states[state] = true
	}
	for _, id := range r.ProducerIDFilters {
		f.producers[id] = true
	}
	if r.TransactionalIDPattern == nil || *r.TransactionalIDPattern == "" {
		return f, nil
	}
	expression, err := pattern.Parse(*r.TransactionalIDPattern)
	if err == nil {
		f.ids, err = regexp.Compile(expression)
	}
	if err != nil {
		return f, kerr.InvalidRegularExpression
	}
	return f, nil
}

// wantsOnlyOpen reports whether the ledger's short list of open transactions has all that can pass.
func (f filter) wantsOnlyOpen() bool {
	return f.longerThanMs >= 0 || len(f.states) > 0 && !f.states[empty] && !f.states[completeCommit] && !f.states[completeAbort]
}

func (f filter) passes(p *ledger.Producer, nowMs int64) bool {
	return (len(f.states) == 0 || f.states[stateOf(p)]) &&
		(len(f.producers) == 0 || f.producers[p.Identity.Producer]) &&
		(f.longerThanMs < 0 || p.Open != nil && nowMs-p.Open.BeganMs > f.longerThanMs) &&
		(f.ids == nil || f.ids.MatchString(p.Id))
}

// DescribeTransactions serves version 0 (KIP-664).
//
// Kafka returns each id's producer, state and timeout, when its last transaction began, and the partitions of an open one.
//
// We know the beginning only of an open transaction, and name all partitions of its topics. Its groups aren't shown.
func (h *Handlers) DescribeTransactions(c *wire.Call, r *kmsg.DescribeTransactionsRequest, out *kmsg.DescribeTransactionsResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, toolsTimeout)
	defer cancel()
	bytes := 0
	var err error
	for _, id := range r.TransactionalIDs {
		state := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id}
		if !errors.Is(err, kerr.NotCoordinator) { // otherwise the client has to ask again anyway
			err = c.FromLedger(h.describe(ctx, c, &state, &bytes))
		}
		if err != nil {
			state = kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: errcode.Of(err, nil)}
		}
		out.TransactionStates = append(out.TransactionStates, state)
	}
}

// describe fills in the state of an id, and adds its size to bytes.
func (h *Handlers) describe(ctx context.Context, c *wire.Call, state *kmsg.DescribeTransactionsResponseTransactionState, bytes *int) error {
	id := state.TransactionalID
	switch err := c.CheckDescribeTransaction(id); {
	case err != nil:
		return err
	case !wire.IsValidTransactionalID(id):
		return kerr.InvalidRequest
	case *bytes > maxAnswerBytes:
		return errLongAnswer
	}
	found, err := h.Ledger.List(ctx, &ledger.List{Ids: []string{id}})
	if err != nil {
		return err
	}
	if len(found.Producers) == 0 {
		return kerr.TransactionalIDNotFound
	}
	p := found.Producers[0]
	state.State, state.TimeoutMillis, state.StartTimestamp = stateOf(p), int32(p.TimeoutMs), -1
	state.ProducerID, state.ProducerEpoch = p.Identity.Producer, int16(p.Identity.Epoch)
	if p.Open == nil {
		return nil
	}
	state.StartTimestamp = p.Open.BeganMs
	for _, name := range p.Open.Topics {
		if !c.MayDescribeTopic(name) {
			continue
		}
		t, err := h.Topics.Find(ctx, name, 0)
		if errors.Is(err, cluster.ErrNoTopic) {
			continue
		}
		if err != nil {
			return err
		}
		partitions := make([]int32, t.Partitions())
		for i := range partitions {
			partitions[i] = int32(i)
		}
		state.Topics = append(state.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: name, Partitions: partitions})
		*bytes += listedCost + len(name) + 4*len(partitions)
	}
	return c.GrowAnswer(*bytes)
}
