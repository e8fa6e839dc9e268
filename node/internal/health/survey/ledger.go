package survey

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// longTransaction is well above the minute after which Kafka's producers time out by default, so a producer that has merely
	// crashed is no finding.
	longTransaction = 5 * time.Minute
	// namedTopics is how many topics a finding names.
	namedTopics = 3
)

// ledgerCauses have no series in a cluster without transactions.
var ledgerCauses = []client.Cause{client.CauseRecordsHidden, client.CauseLedgerSearching, client.CauseReadersHeldBack}

// ledgerState is what the ledger of transactions has said. It has either a status or an error.
type ledgerState struct {
	status    *ledger.Status
	err       error
	longAfter time.Duration
}

var (
	errLedgerDown = errors.New("its partition is down")
	errLedgerNew  = errors.New("this node has only just learned of it")
)

// askLedger does nothing in a cluster without transactions. The request also makes an idle ledger notice a restore or a repair,
// and the controller's views for the metrics repeat it every ten seconds.
func (c *collection) askLedger(next func()) {
	groups := c.view.partitions[ledger.KindName]
	if len(groups) == 0 {
		next()
		return
	}
	system, self := c.ctx.ActorSystem(), c.ctx.Self()
	state := &ledgerState{err: errLedgerDown, longAfter: lowered.Of(system).Duration(lowered.LongTransaction, longTransaction)}
	c.view.ledger = state
	if !groups[0].works() {
		next()
		return
	}
	actors.Go(c.ctx, pageTimeout, func(ctx context.Context) {
		defer system.Root.Send(self, &resume{c.reporter, next})
		book := topiclog.LedgerOf(system)
		if !book.Exists() {
			state.err = errLedgerNew
			return
		}
		state.status, state.err = book.Status(ctx)
	})
}

// oldestAge returns for how long the oldest transaction with a topic has been open, or 0.
func (s *ledgerState) oldestAge() time.Duration {
	tx := s.status.GetOldest().GetOpen()
	if tx == nil {
		return 0
	}
	return time.Duration(max(s.status.NowMs-tx.BeganMs, 0)) * time.Millisecond
}

func (v *View) ledgerFindings() (out []client.Finding) {
	s := v.ledger
	if s == nil {
		return nil
	}
	if s.err != nil {
		return []client.Finding{{
			Cause: client.CauseUnknown, Kinds: []string{ledger.KindName},
			Message:  "the ledger of transactions can't be asked, so open and lost ones are unknown: " + clip(s.err.Error()),
			NextStep: fmt.Sprintf(`%s; "rivven-node kinds describe %s" shows its replicas`, askAgain, ledger.KindName),
		}}
	}
	if topics := s.status.LostTopics; len(topics) > 0 {
		out = append(out, client.Finding{
			Cause:   client.CauseRecordsHidden,
			Message: "the ledger has lost the transactions of some records in " + someTopics(topics) + ", so readers wait before them",
			NextStep: fmt.Sprintf(`"rivven-node transactions lost" shows where they are; then run "transactions reveal %s" or "transactions discard %[1]s"`,
				topics[0]),
		})
	}
	if s.status.IsSearching {
		out = append(out, client.Finding{
			Cause: client.CauseLedgerSearching,
			Message: fmt.Sprintf("the ledger of transactions went back in time %v ago, and is still searching the logs for records that it has lost",
				(time.Duration(max(s.status.NowMs-s.status.WentBackMs, 0)) * time.Millisecond).Round(time.Second)),
			NextStep: fmt.Sprintf(`wait, and bring back any partition that is offline; "rivven-node kinds pending %s" shows the last error`, ledger.KindName),
		})
	}
	if s.oldestAge() >= s.longAfter {
		out = append(out, v.heldBackFinding(s.status.Oldest, s.oldestAge()))
	}
	return out
}

// plainID matches the ids that can stand in a command without quotes.
var plainID = lazyregexp.New(`^\w[\w./:-]{0,199}$`)

// heldBackFinding names the id only for those who may read states, because a client has chosen it.
func (v *View) heldBackFinding(p *ledger.Producer, age time.Duration) client.Finding {
	which, argument := fmt.Sprintf("transaction %d", p.Open.Number), "ID"
	if v.mayRead != nil && v.mayRead(ledger.KindName) {
		which += fmt.Sprintf(" of %.200q", p.Id)
		if plainID().MatchString(p.Id) {
			argument = p.Id
		}
	}
	return client.Finding{
		Cause: client.CauseReadersHeldBack,
		Message: fmt.Sprintf("%s has been open for %v, and holds back the readers of %s; its timeout is %v",
			which, age.Round(time.Second), someTopics(p.Open.Topics), time.Duration(p.TimeoutMs)*time.Millisecond),
		NextStep: fmt.Sprintf(`look at its producer, which "rivven-node transactions list" names; if that won't commit, run "rivven-node transactions abort %s --number %d"`,
			argument, p.Open.Number),
	}
}

func someTopics(names []string) string {
	switch {
	case len(names) == 1:
		return "topic " + names[0]
	case len(names) <= namedTopics:
		return "the topics " + strings.Join(names, ", ")
	}
	return fmt.Sprintf("at least %s, such as %s", plural.Of(len(names), "topic"), strings.Join(names[:namedTopics], ", "))
}

// showLedger takes nil on a node that isn't the controller, and in a cluster without transactions. A node gets the series only
// once it has seen the ledger.
func (m *meters) showLedger(s *ledgerState) {
	if s == nil && !m.hasSeenLedger {
		return
	}
	m.hasSeenLedger = true
	var open, ids, age, losses float64
	switch {
	case s == nil:
	case s.err != nil:
		open, ids, age, losses = math.NaN(), math.NaN(), math.NaN(), math.NaN()
	default:
		open, ids, age, losses = float64(s.status.Open), float64(s.status.Ids), s.oldestAge().Seconds(), float64(s.status.Losses)
	}
	m.source.Gauge("rivven_ledger_open_transactions", "Open transactions of logs. Only the controller reports them.").Set(open)
	m.source.Gauge("rivven_ledger_ids", "Transactional ids that the ledger remembers. Only the controller reports them.").Set(ids)
	m.source.Gauge("rivven_ledger_oldest_transaction_seconds", "Age of the oldest open transaction with a topic. Only the controller reports it.").Set(age)
	m.source.Gauge("rivven_ledger_losses", "Losses of transactions that wait for an operator's decision. Only the controller reports them.").Set(losses)
}

func (m *meters) hasSeries(cause client.Cause) bool {
	return m.hasSeenLedger || !slices.Contains(ledgerCauses, cause)
}
