package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

const (
	allOrNothing    = "log transactions: records and offsets take effect together or not at all"
	effectAtOnce    = "log transactions: a commit has taken effect when it returns"
	onlyCommitted   = "log transactions: readers see only committed records"
	noneIsSkipped   = "log transactions: readers see each committed record in its order"
	zombiesFail     = "log transactions: a fenced producer commits nothing"
	nothingHangs    = "log transactions: nothing stays open"
	tableIsRight    = "log transactions: a compacted topic has each key's last committed value"
	copiedOnce      = "log transactions: a consumer produces exactly once"
	numbersDiffer   = "log transactions: a number is never used twice"
	lossIsReported  = "log transactions: no committed record is hidden in silence"
	revealRestores  = "log transactions: revealing brings all committed records back"
	withinLimits    = "log transactions: a transaction within the limits isn't refused"
	endIsStable     = "log transactions: the stable end is before the first undecided record"
	readersAllAgree = "log transactions: all nodes show the same records"
)

// mayBeUndone reports whether the ledger has gone back to before a transaction's commit.
func (k *bookkeeping) mayBeUndone(x *txn) bool {
	return k.wentBackAt != 0 && x.beganAt < k.wentBackAt && (x.committedAt == 0 || x.committedAt >= k.wentBackTo)
}

func (k *bookkeeping) onNumber(x *txn, number uint64) {
	other := k.byNumber[number]
	k.Require(numbersDiffer, other == nil || other == x, "%d is the number of %+v and of %+v", number, x, other)
	k.Require(allOrNothing, x.number == 0 || x.number == number, "%+v goes on as the transaction %d", x, number)
	x.number, k.byNumber[number] = number, x
}

func (k *bookkeeping) onRefused(x *txn) {
	x.isRefused = true
	k.Require(onlyCommitted, !x.wasSeen, "the commit of %+v is refused, but a reader has seen it", x)
}

func (k *bookkeeping) onCommitted(x *txn) {
	x.committedAt = k.Now()
	for _, s := range k.sessions {
		isSuccessor := s.id == x.session.id && s.askedAt > x.session.initializedAt
		k.Require(zombiesFail, !isSuccessor || s.initializedAt >= x.commitAt, "%+v has committed, but %+v had fenced its producer", x, s)
	}
}

func (k *bookkeeping) txnOf(e topiclog.Event) *txn {
	text, _, _ := strings.Cut(string(e.Data), "/")
	serial, _ := strconv.Atoi(text)
	return k.txns[serial]
}

func (k *bookkeeping) onRead(name string, e topiclog.Event) {
	if e.Data == nil {
		return
	}
	x := k.txnOf(e)
	x.wasSeen = true
	k.Require(onlyCommitted, x.commitAt != 0 && !x.isRefused, "%s shows %q at %d, of %+v", name, e.Data, e.Offset, x)
}

// checkHasTakenEffect is a successor on any node, right after the commit. What it can't read among the faults doesn't count.
func (k *bookkeeping) checkHasTakenEffect(ctx context.Context, n *node.Node, x *txn) {
	got, travelling, err := committedOffsets(ctx, n)
	serial := strconv.Itoa(x.serial)
	k.Sometimes("committed offsets are still travelling", err == nil && !slices.Contains(got, serial))
	k.Require(effectAtOnce, err != nil || slices.Contains(got, serial) || slices.Contains(travelling, serial) || k.mayBeUndone(x), "the group lacks the offsets of %+v", x)
	r := x.records[0]
	page, err := topiclog.NewClient(n).Fetch(ctx, r.topic, r.partition, r.at, 1, 0)
	isShown := len(page.Events) > 0 && page.Events[0].Offset == r.at.Offset
	k.Require(effectAtOnce, err != nil || isShown || k.mayBeUndone(x), "%+v of %+v isn't shown: %+v", r, x, page)
}

func (k *bookkeeping) readWhole(name string, partition uint32, wantsAll bool) (events []topiclog.Event) {
	k.insist(nothingHangs, func(ctx context.Context, n *node.Node) (err error) {
		events, err = readLog(ctx, n, name, partition, wantsAll)
		return err
	})
	return events
}

func (r *txnRecord) isAmong(events []topiclog.Event) bool {
	return slices.ContainsFunc(events, func(e topiclog.Event) bool { return e.Offset == r.at.Offset && e.Next.Epoch == r.at.Epoch })
}

// entryLogs has the events of each partition of entriesTopic.
type entryLogs [entriesPartitions][]topiclog.Event

func (k *bookkeeping) readEntryLogs(wantsAll bool) (logs entryLogs) {
	for p := range logs {
		logs[p] = k.readWhole(entriesTopic, uint32(p), wantsAll)
	}
	return logs
}

// checkAll compares an idle cluster with what the producers were told.
func (k *bookkeeping) checkAll() {
	if k.Failure() != nil {
		return
	}
	entries := k.readEntryLogs(false)
	tookEffect := map[*txn]bool{}
	for _, e := range slices.Concat(entries[:]...) {
		k.onRead(entriesTopic, e)
		tookEffect[k.txnOf(e)] = true
	}
	var offsets []string
	k.insist(allOrNothing, func(ctx context.Context, n *node.Node) error {
		got, travelling, err := committedOffsets(ctx, n)
		offsets = got
		if err != nil || len(travelling) > 0 {
			return fmt.Errorf("the offsets of %v are still on their way: %w", travelling, err)
		}
		return nil
	})
	for _, x := range k.txns {
		k.Require(effectAtOnce, x.committedAt == 0 || tookEffect[x] || k.mayBeUndone(x), "%+v was committed, but has no effect", x)
		k.Sometimes("a commit with an unknown outcome has taken effect", x.committedAt == 0 && tookEffect[x])
		for _, r := range x.records {
			k.Require(allOrNothing, r.topic != entriesTopic || r.isAmong(entries[r.partition]) == tookEffect[x], "%+v differs from the rest of %+v", r, x)
		}
		k.Require(allOrNothing, slices.Contains(offsets, strconv.Itoa(x.serial)) == tookEffect[x], "the offsets differ from the records of %+v", x)
	}
	k.Require(allOrNothing, !slices.Contains(offsets, "earlier"), "the group has got an offset that its transaction had replaced")
	k.checkSpans(entries)
	k.checkStableEnds()
	k.checkBalances(func(x *txn) bool { return tookEffect[x] }, func(*txn) bool { return false })
	k.checkCopies(entries)
}

// checkSpans requires that each reader was given what its part of the log has in the end.
func (k *bookkeeping) checkSpans(entries entryLogs) {
	for _, s := range k.spans {
		var want []uint64
		for _, e := range entries[s.partition] {
			if s.from <= e.Offset && e.Offset < s.to {
				want = append(want, e.Offset)
			}
		}
		k.Require(noneIsSkipped, slices.Equal(s.offsets, want), "a reader was given %+v, want the offsets %v", s, want)
	}
}

// checkStableEnds requires that no stable end has passed a record whose commit was only sent later.
func (k *bookkeeping) checkStableEnds() {
	for _, x := range k.txns {
		for _, r := range x.records {
			for _, s := range k.stableEnds {
				hasPassed := r.topic == entriesTopic && r.partition == s.partition && r.at.Offset < s.offset
				k.Require(endIsStable, !hasPassed || x.committedAt == 0 || x.commitAt <= s.toldAt, "%+v has passed %+v of %+v", s, r, x)
			}
		}
	}
	for p := range uint32(entriesPartitions) {
		k.firstLost(p)
	}
}

// firstLost returns where the readers of an idle partition wait, if they do. Its stable end must be there, or else at its end.
func (k *bookkeeping) firstLost(partition uint32) (offset uint64, isWaiting bool) {
	k.insist(nothingHangs, func(ctx context.Context, n *node.Node) error {
		logs := topiclog.NewClient(n)
		_, err := readLog(ctx, n, entriesTopic, partition, false)
		var waits waitsError
		if isWaiting = errors.As(err, &waits); err != nil && !isWaiting {
			return err
		}
		if !isWaiting {
			if _, waits.at, err = logs.Bounds(ctx, entriesTopic, partition); err != nil {
				return err
			}
		}
		offset = waits.at.Offset
		stable, err := topiclog.RawOf(logs).StableEnds()(ctx, entriesTopic, partition)
		k.Require(endIsStable, err != nil || stable.Offset == offset, "readers stop at %d, but the stable end is %v", offset, stable)
		return err
	})
	return offset, isWaiting
}

// checkBalances requires each key's last record that must count, or a later one that may.
func (k *bookkeeping) checkBalances(mustCount, mayCount func(*txn) bool) {
	var records []*txnRecord
	for _, x := range k.txns {
		records = append(records, slices.DeleteFunc(slices.Clone(x.records), func(r *txnRecord) bool { return r.topic != balancesTopic })...)
	}
	slices.SortFunc(records, func(a, b *txnRecord) int { return a.at.Compare(b.at) })
	allowed := map[string][]string{}
	for _, r := range records {
		value := ""
		if !r.isTombstone {
			value = fmt.Sprintf("%d/%d", r.of.serial, slices.Index(r.of.records, r))
		}
		switch {
		case mustCount(r.of):
			allowed[r.key] = []string{value}
		case allowed[r.key] == nil:
			allowed[r.key] = []string{""}
		}
		if mayCount(r.of) {
			allowed[r.key] = append(allowed[r.key], value)
		}
	}
	table := map[string]topiclog.Event{}
	for _, e := range k.readWhole(balancesTopic, 0, false) {
		table[string(e.Key)] = e
	}
	for _, key := range slices.Sorted(maps.Keys(allowed)) {
		e := table[key]
		// A lost transaction can also have a record whose append was never acknowledged.
		isUnknown := e.Key != nil && !slices.ContainsFunc(records, func(r *txnRecord) bool { return r.at.Offset == e.Offset }) && (e.Data == nil || mayCount(k.txnOf(e)))
		k.Require(tableIsRight, slices.Contains(allowed[key], string(e.Data)) || isUnknown, "%s is %q, want one of %q", key, e.Data, allowed[key])
	}
}

func dataOf(events []topiclog.Event) (texts []string) {
	for _, e := range events {
		texts = append(texts, string(e.Data))
	}
	return texts
}

// checkCopies waits for the consumer. Its copies must be each partition's events, in their order.
func (k *bookkeeping) checkCopies(entries entryLogs) {
	k.insist(copiedOnce, func(ctx context.Context, n *node.Node) error {
		events, err := readLog(ctx, n, copiesTopic, 0, false)
		if want := len(slices.Concat(entries[:]...)); err != nil || len(events) != want {
			k.Require(copiedOnce, len(events) <= want, "there are %d copies of %d events", len(events), want)
			return fmt.Errorf("there are %d copies of %d events: %w", len(events), want, err)
		}
		for p := range entries {
			want := dataOf(entries[p])
			got := slices.DeleteFunc(dataOf(events), func(text string) bool { return !slices.Contains(want, text) })
			k.Require(copiedOnce, slices.Equal(got, want), "partition %d has %q, and its copy %q", p, want, got)
		}
		return nil
	})
}

// checkEntriesOnAllNodes fills each node's cache of fates. If the cluster is idle, they must all show the same.
func (k *bookkeeping) checkEntriesOnAllNodes(isIdle bool) {
	var first []string
	for i, n := range k.Nodes() {
		stage.Until(k.World, nothingHangs, time.Minute, func() error {
			if n.Running() == nil {
				return fmt.Errorf("node %d doesn't run", n.ID())
			}
			events, err := readLog(context.Background(), n.Running(), entriesTopic, 0, false)
			if !isIdle {
				return nil
			}
			if errors.As(err, new(waitsError)) {
				err = nil
			}
			if i == 0 {
				first = dataOf(events)
			}
			k.Require(readersAllAgree, err != nil || slices.Equal(dataOf(events), first), "node %d shows %q, and the first %q", n.ID(), dataOf(events), first)
			return err
		})
	}
}

// checkLossesAreReported requires a loss for each place at which readers wait.
func (k *bookkeeping) checkLossesAreReported(losses []*ledger.Loss) {
	for p := range uint32(entriesPartitions) {
		offset, isWaiting := k.firstLost(p)
		k.Sometimes("readers wait before a lost record", isWaiting)
		isReported := slices.ContainsFunc(losses, func(l *ledger.Loss) bool {
			isThere := func(place *ledger.Place) bool { return place.Partition == p && place.Offset == offset }
			return l.Topic == entriesTopic && slices.ContainsFunc(l.Places, isThere)
		})
		k.Require(lossIsReported, isReported || !isWaiting, "readers of partition %d wait at %d, and the losses are %v", p, offset, losses)
	}
}

// checkRevealed allows the records of all transactions that the ledger has lost, also of those that had been aborted.
func (k *bookkeeping) checkRevealed() {
	entries := k.readEntryLogs(false)
	for _, x := range k.txns {
		for _, r := range x.records {
			k.Require(revealRestores, x.committedAt == 0 || r.topic != entriesTopic || r.isAmong(entries[r.partition]), "%+v of %+v is still hidden", r, x)
		}
	}
	mayCount := func(x *txn) bool { return k.mayBeUndone(x) || x.commitAt != 0 && !x.isRefused }
	for _, e := range slices.Concat(entries[:]...) {
		k.Require(onlyCommitted, mayCount(k.txnOf(e)), "%q was revealed, although %+v was never lost", e.Data, k.txnOf(e))
	}
	k.checkSpans(entries)
	k.RunFor(10 * time.Second) // for the cleaner
	k.checkNoneIsLeftUncopied()
	k.checkBalances(func(x *txn) bool { return x.committedAt != 0 }, mayCount)
}

// checkNoneIsLeftUncopied is about the consumer that has run through a repair. Nobody has reset it.
func (k *bookkeeping) checkNoneIsLeftUncopied() {
	k.insist(noneIsSkipped, func(ctx context.Context, n *node.Node) error {
		copies, err := readLog(ctx, n, copiesTopic, 0, false)
		texts := dataOf(copies)
		for _, x := range k.txns {
			for i, r := range x.records {
				if x.committedAt != 0 && r.topic == entriesTopic && !slices.Contains(texts, fmt.Sprintf("%d/%d", x.serial, i)) {
					return fmt.Errorf("the consumer hasn't copied %+v of %+v: %w", r, x, err)
				}
			}
		}
		return nil
	})
}
