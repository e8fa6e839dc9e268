package ledgerkind

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Readers wait before the records of a lost transaction, but never in silence. They tell the ledger where those are, and after
// going back in time the ledger searches the logs itself. Each such loss waits for an operator.
//
// The operator decides for one topic at a time, because the right answer differs. If a processor's offsets went back with the
// ledger, it writes the records again, and the lost ones should go. A source doesn't, so its lost records should be revealed.

const (
	// searchMargin allows for the clocks of the logs' leaders, and for the time by which a search goes.
	searchMargin = time.Minute
	// One turn closes at most closeSlice lost transactions, and stops once those had closeItems topics and offsets.
	closeSlice, closeItems = 8, 1000
)

// onGoneBack starts the search for lost records, from when the first of them can have been written.
func (b book) onGoneBack() {
	since := cmp.Or(b.IssuedMs, int64(b.Eras[0].First/numbersPerMs))
	for _, id := range openItems.All(b.turn) {
		a, _ := b.account(id.Value)
		since = min(since, a.Producer.Open.BeganMs)
		break
	}
	since = max(since-searchMargin.Milliseconds(), 1)
	b.WentBackMs, b.SearchSinceMs = b.now(), min(since, cmp.Or(b.SearchSinceMs, since))
	b.turn.CancelRun(searchActivity)
	b.turn.RunWith(&Search{SinceMs: b.SearchSinceMs, Era: b.era().First}, ringactor.Named(searchActivity))
	b.turn.Remind(closeLostReminder, 0, &CloseLost{})
}

func (b book) onSearched(m *Search) {
	if m.Era == b.era().First {
		b.SearchSinceMs = 0
	}
}

// closeLost removes the transactions that earlier eras have left open, so that their offsets no longer hold up any group.
func (b book) closeLost() {
	closed, items := 0, 0
	for _, id := range openItems.Before(b.turn, b.era().First) {
		if closed == closeSlice || items >= closeItems {
			b.turn.Remind(closeLostReminder, 0, &CloseLost{})
			return
		}
		a, _ := b.account(id.Value)
		items += len(a.Producer.Open.Topics) + int(a.MessageBytes)/ledger.MinEntryBytes
		b.expel(a)
		closed++
	}
}

// rangeOf returns the numbers that were lost together with a lost one. They reach from the start of its era to that of the next,
// so a decision never covers what a later restore or repair loses.
func (b book) rangeOf(number uint64) (first, end uint64) {
	for _, era := range b.Eras {
		if number < era.First {
			return first, era.First
		}
		first = era.First
	}
	// It lies ahead of the present era, so it comes from another cluster, or from a history whose clock was ahead.
	aligned := number / eraRoom * eraRoom
	return min(max(aligned, b.era().End+eraRoom/2), number), aligned + eraRoom
}

// reportLost returns the verdict on each number, and notes the places of those that have none.
func (b book) reportLost(m *ReportLost) *Fates {
	var verdicts []*Verdict
	for _, v := range itemsOf(b, verdictItems, m.Topic) {
		verdicts = append(verdicts, v)
	}
	answer := &Fates{}
	var noted *ledger.Loss
	for _, s := range m.Sightings {
		fate := ledger.Lost
		if i := slices.IndexFunc(verdicts, func(v *Verdict) bool { return v.First <= s.Number && s.Number < v.End }); i >= 0 {
			fate = verdicts[i].Fate
		} else if noted == nil || s.Number < noted.First || s.Number >= noted.End { // the offsets only rise
			noted = b.noteLoss(m.Topic, m.Partition, s)
		}
		answer.Fates = append(answer.Fates, fate)
	}
	return answer
}

// noteLoss writes only if the place is the first or the earliest in its partition.
func (b book) noteLoss(topic string, partition uint32, s *Sighting) *ledger.Loss {
	loss := &ledger.Loss{Topic: topic, NoticedMs: b.now()}
	loss.First, loss.End = b.rangeOf(s.Number)
	for _, known := range itemsOf(b, lossItems, topic) {
		if known.First <= s.Number && s.Number < known.End {
			loss = known
		}
	}
	i, isKnown := slices.BinarySearchFunc(loss.Places, partition, func(p *ledger.Place, partition uint32) int { return cmp.Compare(p.Partition, partition) })
	switch {
	case !isKnown:
		loss.Places = slices.Insert(loss.Places, i, &ledger.Place{Partition: partition, Offset: s.Offset})
	case s.Offset < loss.Places[i].Offset:
		loss.Places[i].Offset = s.Offset
	default:
		return loss
	}
	lossItems.Put(b.turn, numbered(topic, loss.First), loss)
	return loss
}

func (b book) decideLosses(m *ledger.Decide) proto.Message {
	fate := ledger.Aborted
	if m.Reveal {
		fate = ledger.Committed
	}
	answer := &ledger.Losses{}
	for name, loss := range itemsOf(b, lossItems, m.Topic) {
		lossItems.Delete(b.turn, name)
		verdictItems.Put(b.turn, numbered(name, loss.End), &Verdict{First: loss.First, End: loss.End, Fate: fate})
		answer.Losses = append(answer.Losses, loss)
	}
	if len(answer.Losses) == 0 {
		return refuse(ledger.NothingLost)
	}
	return answer
}
