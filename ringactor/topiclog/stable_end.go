package topiclog

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/ledgerclient"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/undecided"
)

// The stable end of a log lies before its first record whose transaction is open or lost. The leader says where the
// transactions begin that may still be so (package undecided). It usually names none, and then its answer is all that we need.

// pendingTimeout is short, because reading an unknown stretch gives the answer without the ledger if the topic has no transactions.
const pendingTimeout = time.Second

// settlersLedger implements [undecided.Ledger].
type settlersLedger struct{ *ledgerclient.Client }

func connectLedger(system *actor.ActorSystem) undecided.Ledger {
	return settlersLedger{ledgerclient.Of(system)}
}

func (l settlersLedger) Resolve(ctx context.Context, log topic.Key, runs []ledger.Run) error {
	return l.Client.Resolve(ctx, dispatch.Name{Topic: log.Topic, Partition: log.Partition}, runs)
}

// logBounds is a log as its leader has described it.
type logBounds struct {
	name       dispatch.Name
	start, end Cursor
	// firsts has a run for the first record of each transaction that may be undecided, without its fate.
	firsts []ledger.Run
	// The leader knows nothing about the offsets from unknownFrom up to unknownTo.
	unknownFrom, unknownTo uint64
	// seenAt is when this node got the description.
	seenAt time.Duration
}

func (b *logBounds) cursorAt(offset uint64) Cursor {
	return Cursor{TopicID: b.end.TopicID, Offset: offset}
}

// describeUndecided asks the leader, unless known has its answer.
func (c *Client) describeUndecided(ctx context.Context, n dispatch.Name, known LeaderBounds) (*logBounds, error) {
	call := c.callFor(ctx, n.Topic, n.Partition)
	answer, err := call.repeat(ctx, func() (*logpb.Answer, error) {
		if b := known.bounds; known.question.ForStableEnd && known.question.Key == call.route.Key {
			return &logpb.Answer{Start: b.Start, End: b.End, Undecided: b.Undecided}, nil
		}
		return call.ask(ctx, &logpb.Request{WantsUndecided: true})
	})
	if err != nil {
		return nil, err
	}
	b := &logBounds{name: n, start: call.cursorAt(answer.Start), end: call.cursorAt(answer.End)}
	if call.route.IsCompacted() { // its readers see other bounds than its replicas
		start, end, err := c.Bounds(ctx, n.Topic, n.Partition)
		if err != nil {
			return nil, err
		}
		b.start = start
		if end.Offset < b.end.Offset {
			b.end = end
		}
	}
	b.seenAt = c.node.Env.Boot()
	u := answer.Undecided
	b.unknownFrom = max(u.GetUnknownFrom(), b.start.Offset)
	b.unknownTo = min(u.GetUnknownTo(), b.end.Offset)
	for _, f := range u.GetFirsts() {
		b.firsts = append(b.firsts, ledger.Run{From: f.Offset, To: f.Offset + 1, Number: f.Transaction})
	}
	return b, nil
}

// stableEnds serves one request. Its partitions share what the ledger has said since the request began, so a transaction
// that is open in a thousand of them costs one question.
type stableEnds struct {
	*Client
	// known has the answers that the caller has brought. It never changes.
	known map[dispatch.Name]LeaderBounds
	// mu guards the fields below. It is never held while something blocks.
	mu   sync.Mutex
	open map[uint64]bool
	// pending answers a question from askedAt. It is nil before the first answer.
	pending *ledger.Pending
	askedAt time.Duration
	// isSilent means that the ledger has failed to answer, so the request doesn't wait for it again.
	isSilent bool
}

// StableEnds returns a function for the partitions of one request, which is safe for concurrent use. That returns the cursor
// before a log's first record of an open or a lost transaction, or else the end of the log. It doesn't ask the
// leaders whose answers are given.
func (k Raw) StableEnds(known ...LeaderBounds) func(ctx context.Context, topic string, partition uint32) (Cursor, error) {
	s := &stableEnds{Client: k.client, known: map[dispatch.Name]LeaderBounds{}, open: map[uint64]bool{}}
	for _, b := range known {
		if b.question.ForStableEnd {
			s.known[dispatch.Name{Topic: b.question.Key.Topic, Partition: b.question.Key.Partition}] = b
		}
	}
	return s.find
}

func (s *stableEnds) find(ctx context.Context, topic string, partition uint32) (Cursor, error) {
	n := dispatch.Name{Topic: topic, Partition: partition}
	b, err := s.describeUndecided(ctx, n, s.known[n])
	if err != nil {
		return Cursor{}, err
	}
	stable, err := s.firstListed(ctx, b)
	if to := min(b.unknownTo, stable); err == nil && b.unknownFrom < to {
		var found uint64
		found, err = s.firstUnlisted(ctx, b, to)
		if found < to {
			stable = found
		}
	}
	if err != nil || stable >= b.end.Offset {
		return b.end, err
	}
	return b.cursorAt(max(stable, b.start.Offset)), nil
}

// firstListed returns the offset of the first undecided transaction that the leader has named, or else the log's end.
func (s *stableEnds) firstListed(ctx context.Context, b *logBounds) (uint64, error) {
	runs, stable := b.firsts, b.end.Offset
	s.mu.Lock()
	if i := slices.IndexFunc(runs, func(r ledger.Run) bool { return s.open[r.Number] }); i >= 0 {
		runs, stable = runs[:i], runs[i].From
	}
	s.mu.Unlock()
	if err := s.ledger.Resolve(ctx, b.name, runs); err != nil {
		return 0, b.name.Explain(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range runs {
		if r.Fate == ledger.Open {
			s.open[r.Number] = true
		}
		switch {
		case r.Fate == ledger.Lost && r.From < b.start.Offset: // the retention has removed that record, but perhaps not all of them
			b.unknownFrom = b.start.Offset
			b.unknownTo = b.end.Offset
		case r.IsUndecided():
			stable = min(stable, r.From)
		}
	}
	return stable, nil
}

// firstUnlisted returns the offset of the first undecided record in the unknown stretch, or else to. It reads the log only while
// the ledger can't rule that out.
func (s *stableEnds) firstUnlisted(ctx context.Context, b *logBounds, to uint64) (uint64, error) {
	checked := s.checked.get(b, s.ledger.History())
	if checked.to >= to {
		return to, nil
	}
	pending := s.askPending(ctx, b.seenAt)
	knowsAll := pending != nil && !pending.MayHaveLost(b.name.Topic)
	switch isQuiet := pending != nil && len(pending.Open[b.name.Topic]) == 0; {
	case isQuiet && knowsAll:
		return to, nil
	case isQuiet && !pending.MayHaveReported(b.name.Topic): // we read only what the ledger's search is about to read
		at, err := s.Seek(ctx, b.name.Topic, b.name.Partition, time.UnixMilli(pending.Status.SearchSinceMs))
		if err != nil {
			return to, err
		}
		checked.to = max(checked.to, at.Offset)
	}
	first := to
	err := s.scanRuns(ctx, b.name, b.cursorAt(checked.to), b.cursorAt(to), func(runs []ledger.Run, next Cursor) bool {
		if i := slices.IndexFunc(runs, ledger.Run.IsUndecided); i >= 0 {
			first = runs[i].From
			return false
		}
		checked.to = next.Offset
		s.checked.put(b.name, checked)
		return !knowsAll || !s.ledger.AreDecided(ctx, pending.Open[b.name.Topic])
	})
	return first, err
}

// askPending returns an answer to a question that was asked after a time, or nil if the ledger doesn't answer. An older one
// could lack a transaction whose records the log had at that time.
func (s *stableEnds) askPending(ctx context.Context, after time.Duration) *ledger.Pending {
	s.mu.Lock()
	pending, askedAt, isSilent := s.pending, s.askedAt, s.isSilent
	s.mu.Unlock()
	switch {
	case pending != nil && askedAt > after:
		return pending
	case isSilent:
		return nil
	}
	askedAt = s.node.Env.Boot()
	pending, err := s.ledger.Within(pendingTimeout).Pending(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = pending
	s.askedAt = askedAt
	s.isSilent = err != nil
	return pending
}

// FirstOffsets returns where some open transactions begin in a log, by their numbers. It leaves out those without records there.
func (k Raw) FirstOffsets(ctx context.Context, topic string, partition uint32, numbers []uint64) (map[uint64]uint64, error) {
	b, err := k.client.describeUndecided(ctx, dispatch.Name{Topic: topic, Partition: partition}, LeaderBounds{})
	if err != nil {
		return nil, err
	}
	first := map[uint64]uint64{}
	note := func(runs []ledger.Run, _ Cursor) bool {
		for _, r := range runs {
			if known, isKnown := first[r.Number]; (!isKnown || r.From < known) && slices.Contains(numbers, r.Number) {
				first[r.Number] = r.From
			}
		}
		return len(first) < len(numbers)
	}
	err = k.client.scanRuns(ctx, b.name, b.cursorAt(b.unknownFrom), b.cursorAt(b.unknownTo), note)
	note(b.firsts, b.end)
	return first, err
}

// A checkedStretch of a log has been read, and has no undecided record.
type checkedStretch struct {
	topicID  string
	history  uint64
	from, to uint64
}

// checkedStretches lets a request go on where an earlier one has run out of time.
type checkedStretches struct {
	mu    sync.Mutex
	byLog map[dispatch.Name]checkedStretch
}

// get returns a stretch, which may be empty, that includes the beginning of a log's unknown stretch.
func (c *checkedStretches) get(b *logBounds, history uint64) checkedStretch {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.byLog[b.name]
	if s.topicID == b.end.TopicID && s.history == history && s.from <= b.unknownFrom && b.unknownFrom <= s.to {
		return s
	}
	return checkedStretch{b.end.TopicID, history, b.unknownFrom, b.unknownFrom}
}

func (c *checkedStretches) put(n dispatch.Name, s checkedStretch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byLog == nil || len(c.byLog) >= maxReaders {
		c.byLog = map[dispatch.Name]checkedStretch{}
	}
	c.byLog[n] = s
}
