package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ledgerOf is a variable so that this package's tests can make the ledger fail.
var ledgerOf = topiclog.LedgerOf

// ledgerHandlers let operators see and end the transactions of logs.
type ledgerHandlers struct{ *parts }

func (s *Server) ledgerTable() []route {
	h := ledgerHandlers{s.parts()}
	return []route{
		answers(api.ListTransactionalIDs(), h.listIDs),
		answers(api.AbortLogTransaction(), h.abort),
		answers(api.ListLostTransactions(), h.listLosses),
		accepts(api.DecideLostTransactions(), h.decide),
	}
}

// open returns the ledger's client, which answers as an empty ledger would while this node knows of none. That must not be
// because the node lags, so the metadata's leader has to confirm it.
func (s ledgerHandlers) open(r *http.Request) (ledger.Client, error) {
	book := ledgerOf(s.cfg.System)
	if book.Exists() {
		return book, nil
	}
	_, err := backend.Query[*metadata.KindView](r.Context(), s.backend, &metadata.GetKind{Name: ledger.KindName}, false)
	switch {
	case err != nil && backend.APIError(err).Code == client.CodeNotFound, err == nil && book.Exists():
		return book, nil
	case err == nil:
		return nil, &client.Error{Code: client.CodeUnavailable, Message: "this node hasn't learned of the ledger of transactions yet: try again"}
	}
	return nil, err
}

// ledgerText returns a parameter that may be as long as a transactional id.
func ledgerText(q *parameters, name string) string {
	text := q.Get(name)
	if len(text) > ledger.MaxIDBytes || !utf8.ValidString(text) {
		q.refuse("parameter %s has %d bytes or is not UTF-8, allowed are %d bytes of UTF-8", name, len(text), ledger.MaxIDBytes)
	}
	return text
}

func (s ledgerHandlers) listIDs(_ http.ResponseWriter, r *http.Request) (*client.TransactionalIDs, error) {
	q := parametersOf(r)
	request := &ledger.List{OnlyOpen: !q.flag("all"), From: ledgerText(q, "from")}
	if q.err != nil {
		return nil, q.err
	}
	book, err := s.open(r)
	if err != nil {
		return nil, err
	}
	t := teamOf(r)
	if t.isLimited() && request.OnlyOpen {
		return pageOfOwnTransactions(r.Context(), book, request.From, t)
	}
	return pageOfIDs(r.Context(), book, request, t)
}

// idsPerPage is the most ids that the ledger puts on a page.
const idsPerPage = 1000

// pageOfIDs returns one of the ledger's pages, or for a team as many as it takes to fill a page with its own ids. The
// ledger's pages would tell a team how many other ids there are, and which of them begins the next page.
func pageOfIDs(ctx context.Context, book ledger.Client, request *ledger.List, t team) (*client.TransactionalIDs, error) {
	out := &client.TransactionalIDs{IDs: []client.TransactionalID{}}
	for {
		listing, err := book.List(ctx, request)
		if err != nil {
			return nil, consumerError(err)
		}
		for _, p := range listing.Producers {
			if !t.seesTransactionalID(p.Id) {
				continue
			}
			if len(out.IDs) == idsPerPage {
				out.Next = p.Id
				return out, nil
			}
			id := transactionalIDOf(p, listing.NowMs)
			t.censorTransaction(id.Open)
			out.IDs = append(out.IDs, id)
		}
		if !t.isLimited() || listing.Next == "" {
			out.Next = listing.Next
			return out, nil
		}
		request = &ledger.List{OnlyOpen: request.OnlyOpen, From: listing.Next}
	}
}

// sortKeyOf orders open transactions by age, without their numbers. It has a hash in place of the id, because a
// whole id could make it longer than the parameter from may be.
func sortKeyOf(p *ledger.Producer) string {
	hash := sha256.Sum256([]byte(p.Id))
	return fmt.Sprintf("%015d-%x", p.Open.GetBeganMs(), hash[:8])
}

var sortKeyPattern = regexp.MustCompile(`^(\d{15}-[0-9a-f]{16})?$`)

// pageOfOwnTransactions returns a team's open transactions from a sort key on. The ledger pages by their numbers,
// which a team must not learn, not even by trying them as the start of a page. So each request reads all of its pages.
func pageOfOwnTransactions(ctx context.Context, book ledger.Client, from string,
	t team) (*client.TransactionalIDs, error) {
	if !sortKeyPattern.MatchString(from) {
		return nil, invalid("from is %.50q, want the field next of the previous page", from)
	}
	type keyed struct {
		key string
		id  client.TransactionalID
	}
	var own []keyed
	for next, hasMore := "", true; hasMore; hasMore = next != "" {
		listing, err := book.List(ctx, &ledger.List{OnlyOpen: true, From: next})
		if err != nil {
			return nil, consumerError(err)
		}
		for _, p := range listing.Producers {
			if key := sortKeyOf(p); key >= from && t.seesTransactionalID(p.Id) {
				id := transactionalIDOf(p, listing.NowMs)
				t.censorTransaction(id.Open)
				own = append(own, keyed{key, id})
			}
		}
		slices.SortFunc(own, func(a, b keyed) int { return cmp.Compare(a.key, b.key) })
		own = own[:min(len(own), idsPerPage+1)]
		next = listing.Next
	}
	out := &client.TransactionalIDs{IDs: []client.TransactionalID{}}
	for i, k := range own {
		if i == idsPerPage {
			out.Next = k.key
			break
		}
		out.IDs = append(out.IDs, k.id)
	}
	return out, nil
}

func transactionalIDOf(p *ledger.Producer, nowMs int64) client.TransactionalID {
	id := client.TransactionalID{ID: p.Id, TimeoutMillis: p.TimeoutMs, LastUsed: time.UnixMilli(p.UsedMs).UTC()}
	if tx := p.Open; tx != nil {
		id.Open = &client.LogTransaction{Number: tx.Number, AgeMillis: max(nowMs-tx.BeganMs, 0), Topics: append([]string{}, tx.Topics...), Groups: []string{}}
		for _, receiver := range tx.Receivers {
			id.Open.Groups = append(id.Open.Groups, receiver.Key)
		}
	}
	return id
}

func (s ledgerHandlers) abort(_ http.ResponseWriter, r *http.Request) (*client.TransactionalID, error) {
	q := parametersOf(r)
	request := &ledger.Abort{Id: ledgerText(q, "id"), Number: q.number("number", 64), Forget: q.flag("forget")}
	if request.Id == "" {
		q.refuse("parameter id is missing")
	}
	if q.Has("number") && request.Number == 0 {
		q.refuse("parameter number is 0, which no transaction has")
	}
	if q.err != nil {
		return nil, q.err
	}
	noteDetail(r, "id=%.100q number=%d forget=%t", request.Id, request.Number, request.Forget)
	book, err := s.open(r)
	if err != nil {
		return nil, err
	}
	before, err := book.Abort(r.Context(), request)
	switch {
	case errors.Is(err, ledger.UnknownProducer):
		return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no transactional id %.100q", request.Id)}
	case errors.Is(err, ledger.WrongState) && request.Number != 0:
		return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("transaction %d of %.100q isn't open", request.Number, request.Id)}
	case errors.Is(err, ledger.WrongState):
		return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("%.100q has no open transaction", request.Id)}
	case err != nil:
		return nil, consumerError(err)
	}
	s.log.Info("transaction aborted", zap.String("id", strconv.Quote(request.Id)), zap.Uint64("number", before.Open.GetNumber()),
		zap.Bool("forget", request.Forget), zap.String("client", r.RemoteAddr))
	return new(transactionalIDOf(before, time.Now().UnixMilli())), nil
}

func (s ledgerHandlers) listLosses(_ http.ResponseWriter, r *http.Request) (*client.LostTransactions, error) {
	q := parametersOf(r)
	from := ledgerText(q, "from")
	if q.err != nil {
		return nil, q.err
	}
	book, err := s.open(r)
	if err != nil {
		return nil, err
	}
	// The status comes first. A search that ended between the two requests would otherwise make a partial list look complete.
	status, err := book.Status(r.Context())
	if err != nil {
		return nil, consumerError(err)
	}
	losses, err := book.ListLosses(r.Context(), &ledger.ListLosses{From: from})
	if err != nil {
		return nil, consumerError(err)
	}
	return lostTransactionsOf(losses, status), nil
}

func lostTransactionsOf(losses *ledger.Losses, status *ledger.Status) *client.LostTransactions {
	out := &client.LostTransactions{Losses: []client.TransactionLoss{}, Searching: status.IsSearching, Next: losses.Next}
	for _, l := range losses.Losses {
		loss := client.TransactionLoss{Topic: l.Topic, Noticed: time.UnixMilli(l.NoticedMs).UTC()}
		for _, p := range l.Places {
			loss.Partitions = append(loss.Partitions, client.LostPartition{Partition: p.Partition, Offset: p.Offset})
		}
		out.Losses = append(out.Losses, loss)
	}
	return out
}

var errSearching = &client.Error{
	Code: client.CodeRefused,
	Message: "the ledger is still searching the logs, so more records may be lost than are listed: " +
		`wait until "rivven-node status" no longer reports ledger_searching, or decide with --during-search`,
}

func (s ledgerHandlers) decide(_ http.ResponseWriter, r *http.Request, decode func(*client.LossDecision) error) (*client.LostTransactions, error) {
	var decision client.LossDecision
	topic := r.PathValue("name")
	if err := cmp.Or(decode(&decision), metadata.ValidTopicName(topic)); err != nil {
		return nil, err
	}
	if decision.Reveal == decision.Discard {
		return nil, invalid("set exactly one of reveal and discard")
	}
	noteDetail(r, "reveal=%t discard=%t", decision.Reveal, decision.Discard)
	book, err := s.open(r)
	if err != nil {
		return nil, err
	}
	status, err := book.Status(r.Context())
	if err != nil {
		return nil, consumerError(err)
	}
	if status.IsSearching && !decision.DuringSearch {
		return nil, errSearching
	}
	settled, err := book.Decide(r.Context(), &ledger.Decide{Topic: topic, Reveal: decision.Reveal})
	if errors.Is(err, ledger.NothingLost) {
		return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("topic %s has no lost records that wait for a decision", topic)}
	}
	if err != nil {
		return nil, consumerError(err)
	}
	s.log.Info("lost transactions decided", zap.String("topic", topic), zap.Bool("reveal", decision.Reveal), zap.String("client", r.RemoteAddr))
	return lostTransactionsOf(settled, status), nil
}

// spareLedger refuses a request that would change the ledger's key as if it belonged to an app. Readers would then hide committed
// records, or show aborted ones. Retrying its work and resuming it can only help.
func spareLedger(r *http.Request, route string) error {
	isHarmless := r.Method == http.MethodGet || r.Method == http.MethodHead || route == api.RetryPending().Spec.Route || route == api.Resume().Spec.Route
	if r.PathValue("name") != ledger.KindName || isHarmless {
		return nil
	}
	return &client.Error{Code: client.CodeInvalid, Message: fmt.Sprintf(
		`kind %q knows which records of the logs are committed, so only "rivven-node transactions" may change it`, ledger.KindName)}
}
