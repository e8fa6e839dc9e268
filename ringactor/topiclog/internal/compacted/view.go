package compacted

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// This file turns the log that replicas store into the log that readers see. Here is a stored log after one pass:
//
//	offset   20        21                    22    23        24    25
//	event    opening   carrier(4:b=1 9:a=2)  c=1   closing   a=3   closing with a checkpoint
//
// Its stored start, 20, is the horizon of its base, and its stored end is 26. Readers see b=1 at 4, a=2 at 9, c=1 at 22
// and a=3 at 24. For them the log starts at the opening's floor, which is 0 unless records have expired or were
// trimmed, and it ends at 25, after the last record.
//
// All other offsets are holes, which a read passes over without an error. A read from 5 returns a=2 from the carrier, a
// read from 10 goes on after the horizon and finds c=1, and a read from 25 finds nothing. The next record will get the
// offset 26, and the read from 25 will then return that.

// Stored is one partition as its replicas store it, with the cleaner's events. Its methods block, and wait through
// failovers.
type Stored interface {
	// Read returns an answer with batches, with a gap, or with the reason why the position is lost. An answer with none
	// of these means the end of the log.
	Read(ctx context.Context, q Query) (Answer, error)
	// Ask sends the leader a request for the bounds, for a time, or for a trim.
	Ask(ctx context.Context, request func() *logpb.Request) (Answer, error)
	// Append stores one event, and returns its offset.
	Append(ctx context.Context, event []byte) (uint64, error)
}

// Query describes a read.
type Query struct {
	// From is where to begin. For [Stored.Read], nil means the stored start. [View.Read] needs a position.
	From *topic.Position
	// MaxBytes limits the page, but a page has at least one record, however large that is.
	MaxBytes int
	// MayWait lets the read wait at the end of the log for as long as the reader wants to.
	MayWait bool
	// SkipsRecords lets [Stored.Read] leave out the events of batches with several, which are never hidden.
	SkipsRecords bool
	// Reserve, unless it is nil, is called before records are taken from carriers. It returns how many of MaxBytes the
	// caller has memory for.
	Reserve func() int
}

func (q Query) reserve() int {
	if q.Reserve == nil {
		return q.MaxBytes
	}
	return q.Reserve()
}

// Answer comes from a replica.
type Answer struct {
	*logpb.Answer
	// Epoch is the leader's, or the latest that the node knows if no leader has answered.
	Epoch uint64
}

// Break is the error for a reader that can't go on at the offset From, but could at Next. Next is higher if records are
// missing, and otherwise the reader's cursor isn't in the log's history, as after an accepted loss.
type Break struct {
	From, Next uint64
	// IsDamage means that the records are damaged and may still be mended, because nobody has accepted their loss.
	// Otherwise they are gone for good, and Why says why.
	IsDamage bool
	Why      string
}

func (b *Break) Error() string {
	if b.IsDamage {
		return fmt.Sprintf("the events from offset %d up to %d are damaged in all copies", b.From, b.Next)
	}
	return b.Why
}

func whyLost(from, to uint64) string {
	return fmt.Sprintf("the loss of its records from offset %d up to %d was accepted", from, to)
}

// gapIn returns the break in an error if that skips some offsets, and otherwise nil.
func gapIn(err error) *Break {
	if b, ok := errors.AsType[*Break](err); ok && b.Next > b.From {
		return b
	}
	return nil
}

func isGap(err error) bool { return gapIn(err) != nil }

// errOutdated means that an election or a trim has invalidated what a call has assumed. withBase catches it and begins
// again, so the callers of Read, Scan, Bounds and FindTime never see it.
var errOutdated = fmt.Errorf("%w: the log has another leader, or has just been cleaned", partition.ErrUnavailable)

// View shows one caller a compacted log as readers see it: it starts at its base's floor, has holes, and ends after its
// last record. A view isn't safe for concurrent use, but many views can share one [Cache].
//
// What a view has cached is valid for one leader epoch, and its base for one stored start. So every answer of a replica
// passes through check before it is used, and a verdict from the cache alone is confirmed with the leader.
type View struct {
	stored Stored
	cache  *Cache
	key    topic.Key
	// cached is what the node's readers have learned about the log in the epoch of the view's last answer.
	cached *epochCache
	// start is the highest stored start that this view has heard of in the present epoch.
	start uint64
}

// View returns a view that uses the cache, and adds to it.
func (c *Cache) View(key topic.Key, stored Stored) *View {
	return &View{stored: stored, cache: c, key: key, cached: c.get(key, 0)}
}

// check returns errOutdated if an answer comes from another epoch, or shows that the log was trimmed. It first moves
// the view on to that epoch or start, so that the next attempt can succeed.
func (v *View) check(a Answer) error {
	if a.Epoch != v.cached.epoch {
		v.cached = v.cache.get(v.key, a.Epoch)
		v.start = a.Start.GetOffset()
		return errOutdated
	}
	if a.Start.GetOffset() > v.start {
		v.start = a.Start.GetOffset()
		return errOutdated
	}
	return nil
}

// chunk is an answer to a read, with its hidden events decoded. hidden[i] belongs to Batches[i], and is nil if that
// batch has records.
type chunk struct {
	Answer
	hidden []*Hidden
}

// weight returns about how much was read. A batch whose events were left out has cost a block of the disk.
func (c *chunk) weight() (bytes int) {
	const block = 4 << 10
	for _, b := range c.Batches {
		bytes += cmp.Or(b.Weight(), block)
	}
	return bytes
}

// read reads stored events, and adds what they show to the cache. It returns a gap or a lost position as a *[Break].
func (v *View) read(ctx context.Context, q Query) (*chunk, error) {
	a, err := v.stored.Read(ctx, q)
	if err == nil {
		err = v.check(a)
	}
	if err != nil {
		return nil, err
	}
	if q.From != nil && (a.Gap != nil || a.Lost != "") {
		return nil, &Break{From: q.From.Offset, Next: a.At.GetOffset(), IsDamage: a.Gap != nil, Why: a.Lost}
	}
	c := &chunk{a, make([]*Hidden, len(a.Batches))}
	for i, b := range a.Batches {
		c.hidden[i] = hiddenIn(b)
	}
	v.cached.learn(c)
	return c, nil
}

// readHidden is read for a caller who only looks for hidden events. It passes over large batches of records unread.
func (v *View) readHidden(ctx context.Context, offset uint64, maxBytes int) (*chunk, error) {
	return v.read(ctx, Query{From: &topic.Position{Offset: offset}, MaxBytes: maxBytes, SkipsRecords: true})
}

func (v *View) ask(ctx context.Context, request func() *logpb.Request) (Answer, error) {
	a, err := v.stored.Ask(ctx, request)
	if err != nil {
		return a, err
	}
	return a, v.check(a)
}

func (v *View) bounds(ctx context.Context) (Answer, error) {
	return v.ask(ctx, func() *logpb.Request { return &logpb.Request{} })
}

// withBase calls work with the present base, which it loads if necessary. Whenever an election or a trim gets in the
// way, it calls work again from the beginning. There is no limit on the attempts: only success or another error, such
// as that of the context, ends them.
func (v *View) withBase(ctx context.Context, work func(*Base) error) error {
	for {
		var err error
		if b := v.cached.getBase(); b != nil && b.Horizon >= v.start {
			v.start = b.Horizon
			if err = work(b); err == nil {
				return nil
			}
		} else {
			err = v.loadBase(ctx)
		}
		if err != nil && !errors.Is(err, errOutdated) {
			return err
		}
	}
}

// loadBase reads the opening at the stored start. Only that opening counts, so the carriers of an unfinished pass are
// never served. If the opening lies in a gap, the base has no floor and no past, but its carriers are still served.
func (v *View) loadBase(ctx context.Context) error {
	b := &Base{Horizon: v.start}
	q := Query{MaxBytes: 1, SkipsRecords: true}
	if b.Horizon > 0 {
		q.From = &topic.Position{Offset: b.Horizon}
		b.EndsSince = v.cached.epoch
	}
	switch c, err := v.read(ctx, q); {
	case isGap(err): // the carriers are still good
	case err != nil:
		return err
	case b.Horizon > 0 && len(c.hidden) > 0 && c.hidden[0] != nil && c.hidden[0].Kind == Opening:
		b.epoch = c.hidden[0].Epoch
		b.Past = c.hidden[0].Past
	}
	v.cached.setBase(b)
	return nil
}

// visibleEnd turns a stored end into the end that readers see, which is the offset after the last record before it. In
// the example at the top, 26 becomes 25. Each hidden event says where the last record before it ends, so this usually
// takes one read, or none if the cache knows.
//
// If the event before the end lies in a gap, it may have been a record, and the search stops there. With damage at 25
// and nothing in the cache, the result would be 26. Readers then run into the gap, instead of taking the log for
// complete.
func (v *View) visibleEnd(ctx context.Context, end uint64) (uint64, error) {
	for ; ; end-- {
		var followsRecord bool
		end, followsRecord = v.cached.skipBack(end)
		if followsRecord || end <= v.start {
			return end, nil
		}
		c, err := v.readHidden(ctx, end-1, 1)
		if isGap(err) { // it may have been a record
			return end, nil
		}
		if err != nil || len(c.hidden) == 0 || c.hidden[0] == nil {
			return end, err
		}
		// Visible describes the log up to At, the stored end that the event's writer knew. If other events have landed
		// between At and the event itself, the loop goes on with those.
		if h := c.hidden[0]; h.At == end-1 {
			return h.Visible, nil
		}
	}
}

// Bounds describes a log at one moment, which its leader has confirmed.
type Bounds struct {
	Base *Base
	// End is the position after the last record, and StoredEnd the offset after the last event, hidden or not.
	End       topic.Position
	StoredEnd uint64
}

// Bounds returns the log's base and its ends. It always asks the leader.
func (v *View) Bounds(ctx context.Context) (bounds Bounds, _ error) {
	if v.cached.getBase() == nil { // loadBase would read a whole batch of records just to learn that there is no opening
		if _, err := v.bounds(ctx); err != nil && !errors.Is(err, errOutdated) {
			return bounds, err
		}
		if v.start == 0 {
			v.cached.setBase(&Base{})
		}
	}
	err := v.withBase(ctx, func(b *Base) error {
		a, err := v.bounds(ctx)
		if err == nil {
			bounds = Bounds{Base: b, End: a.End.Position(), StoredEnd: a.End.GetOffset()}
			bounds.End.Offset, err = v.visibleEnd(ctx, bounds.StoredEnd)
		}
		return err
	})
	return bounds, err
}

// Page has either records from carriers, or batches from after the horizon. It is empty only at the end of the log.
type Page struct {
	Carried []Record
	Batches []*logpb.Batch
	// Start is the floor, and End the end that readers see. Only [View.Read] provides both.
	Start uint64
	End   topic.Position
	// GoesOn means that the records up to End are safe, but that no leader has said where the log ends.
	GoesOn bool
}

// IsEmpty reports whether the page has no record.
func (p *Page) IsEmpty() bool { return len(p.Carried)+len(p.Batches) == 0 }

// Read returns the next records at or after a position. Beside the errors of the stored log, it returns:
//   - a *[Break] with IsDamage, if the next records or their carrier lie in damage that nobody has accepted;
//   - a *[Break] without it, if their loss was accepted, if the position is below the floor, or if the position belongs
//     to a history that an accepted loss has ended;
//   - [ErrHalfBase], if their carrier is missing without any gap to explain it, as when the log ends too early.
func (v *View) Read(ctx context.Context, q Query) (page Page, _ error) {
	err := v.withBase(ctx, func(b *Base) (err error) {
		page, err = v.next(ctx, b, q)
		page.Start = b.Floor
		if err == nil {
			page.End.Offset, err = v.visibleEnd(ctx, page.End.Offset)
		}
		if page.IsEmpty() { // they differ only if the last records are lost
			page.End.Offset = min(page.End.Offset, q.From.Offset)
		}
		return err
	})
	return page, err
}

// Scan is Read for a caller who doesn't wait, and doesn't need the end of the log.
func (v *View) Scan(ctx context.Context, offset uint64) (page Page, _ error) {
	err := v.withBase(ctx, func(b *Base) (err error) {
		page, err = v.next(ctx, b, Query{From: &topic.Position{Offset: offset}, MaxBytes: storage.MaxBytes})
		return err
	})
	return page, err
}

// next returns the first page with records at or after q.From, or an empty page at the end of the log. The page's End
// is still the stored end.
//
// Each round of its loop skips the offsets that are known to have no records, and then reads from the carriers or from
// the log after the horizon. A round that finds only holes or hidden events moves at forward.
func (v *View) next(ctx context.Context, b *Base, q Query) (page Page, err error) {
	cursor := *q.From
	if cursor.Offset < b.Floor {
		return page, v.confirm(ctx, belowFloor(cursor.Offset, b.Floor))
	}
	if err := v.checkCursor(ctx, b, cursor); err != nil {
		return page, err
	}
	loss := b.nextLoss(cursor.Offset)
	for at := cursor.Offset; page.IsEmpty() && err == nil; {
		at = v.cached.skip(at)
		switch {
		case loss != nil && at >= loss.From:
			return page, v.confirm(ctx, &Break{From: max(loss.From, cursor.Offset), Next: loss.To, Why: whyLost(loss.From, loss.To)})
		case at < b.Horizon:
			page, at, err = v.readCarried(ctx, b, at, loss, q.reserve())
			continue
		case at > cursor.Offset: // with the epoch, a leader whose history differs says so instead of letting the reader wait
			q.From = &topic.Position{Epoch: v.cached.leaderEpoch(), Offset: at}
		}
		page, at, err = v.readUncompacted(ctx, q)
		if at == q.From.Offset {
			break
		}
	}
	return page, err
}

// checkCursor returns a *[Break] if a cursor comes from another history. The leader checks the cursor of every read
// that it gets, but it never gets this one if the read begins in a carrier, or after some skipped offsets.
//
// Say that a reader has come to offset 15 in epoch 2, and then a loss was accepted, so that epoch 3 has gone on from
// 12. The records at 12 to 14 are now others than the reader has seen. The opening says that epoch 2 ends at 12, so the
// reader gets a break from 15 back to 12. For a cursor after the horizon whose offset would be skipped, a read of one
// byte asks the leader.
func (v *View) checkCursor(ctx context.Context, b *Base, cursor topic.Position) error {
	if next, hasDiverged := b.divergesFrom(cursor); hasDiverged {
		why := fmt.Sprintf("a loss of events was accepted, and the log has gone on differently from offset %d", next)
		return v.confirm(ctx, &Break{From: cursor.Offset, Next: next, Why: why})
	}
	if cursor.Epoch == 0 || cursor.Epoch == v.cached.epoch || cursor.Offset < b.Horizon || v.cached.skip(cursor.Offset) == cursor.Offset {
		return nil
	}
	_, _, err := v.readUncompacted(ctx, Query{From: &cursor, MaxBytes: 1})
	return err
}

// confirm asks the leader before it returns a break that rests only on the cache. If there has been an election or a
// trim since, it returns errOutdated instead, and the call begins again.
func (v *View) confirm(ctx context.Context, verdict *Break) error {
	if _, err := v.bounds(ctx); err != nil {
		return err
	}
	return verdict
}

// readUncompacted reads at or after the horizon, where records are still in their producers' batches, and leaves out
// the hidden events. If the page is empty, the search goes on at next.
func (v *View) readUncompacted(ctx context.Context, q Query) (page Page, next uint64, _ error) {
	c, err := v.read(ctx, q)
	if diverged, ok := errors.AsType[*Break](err); ok && diverged.Next <= diverged.From {
		if diverged.Next, err = v.visibleEnd(ctx, diverged.Next); err == nil {
			err = diverged
		}
	}
	if err != nil {
		return page, 0, err
	}
	page, next = Page{End: c.End.Position(), GoesOn: c.GoesOn}, q.From.Offset
	for i, batch := range c.Batches {
		next = batch.End().Offset
		if c.hidden[i] == nil {
			page.Batches = append(page.Batches, batch)
		}
	}
	if page.IsEmpty() { // the last event of an idle log tells that all carriers can be skipped
		_, err = v.visibleEnd(ctx, page.End.Offset)
	}
	if page.IsEmpty() && len(c.Batches) > 0 && err == nil {
		err = v.skipHidden(ctx, next-1, page.End.Offset)
	}
	return page, next, err
}

// readCarried reads below the horizon, from the carrier that covers the offset from, and stops before the next loss. It
// returns at most maxBytes, except that the first record may be larger. If the page is empty, the search goes on at
// next.
func (v *View) readCarried(ctx context.Context, b *Base, from uint64, loss *Loss, maxBytes int) (page Page, next uint64, _ error) {
	f, err := v.find(ctx, b, maxBytes, func(r Reach) bool { return r.Offset > from })
	switch {
	case err != nil:
		return page, 0, err
	case f.carrier == nil:
		return page, 0, f.missing(from, b.Horizon)
	case f.carrier.From > from:
		return page, 0, f.missing(from, f.carrier.From)
	}
	records, next, err := f.records(b, maxBytes)
	if loss != nil {
		next = min(next, loss.From)
	}
	records = records[sort.Search(len(records), func(i int) bool { return records[i].Offset >= from }):]
	count, size := 0, 0
	for ; count < len(records) && records[count].Offset < next && (count == 0 || size+len(records[count].Data) <= maxBytes); count++ {
		size += len(records[count].Data)
	}
	records = records[:count]
	if size < f.chunk.weight()/2 { // a small page must not keep all that was read for it
		detach(records, size)
	}
	return Page{Carried: records, End: f.chunk.End.Position(), GoesOn: f.chunk.GoesOn}, next, err
}

// detach copies the data of records, size bytes in all, so that they no longer keep a larger buffer alive.
func detach(records []Record, size int) {
	data := make([]byte, 0, size)
	for i, r := range records {
		data = append(data, r.Data...)
		records[i].Data = slices.Clip(data[len(data)-len(r.Data):])
	}
}

// FindTime returns the position of the first record that a leader has written at or after a time, or else the end of
// the log. Carriers keep the original times of their records. If a gap may hide that record, the position lies before
// the gap.
func (v *View) FindTime(ctx context.Context, ms int64) (at topic.Position, _ error) {
	err := v.withBase(ctx, func(b *Base) error {
		a, err := v.ask(ctx, func() *logpb.Request { return &logpb.Request{SeekMs: &ms} })
		if err != nil {
			return err
		}
		from := a.At.GetOffset()
		if from <= b.Horizon {
			f, err := v.find(ctx, b, CarrierBytes, func(r Reach) bool { return r.TimeMs >= ms })
			if err != nil {
				return err
			}
			from = f.covered
		}
		at, err = v.firstSince(ctx, b, max(from, b.Floor), ms)
		return err
	})
	return at, err
}

// firstSince finishes FindTime by reading forward from an offset. It compares only the times of carried records,
// because the leader has already searched the batches after the horizon.
func (v *View) firstSince(ctx context.Context, b *Base, from uint64, ms int64) (topic.Position, error) {
	for {
		page, err := v.next(ctx, b, Query{From: &topic.Position{Offset: from}, MaxBytes: CarrierBytes})
		i := slices.IndexFunc(page.Carried, func(r Record) bool { return r.TimeMs >= ms })
		switch {
		case isGap(err): // the record may have been there, and the reader will be told
			return topic.Position{Offset: from}, nil
		case err != nil:
			return topic.Position{}, err
		case i >= 0:
			return topic.Position{Epoch: page.Carried[i].Epoch, Offset: page.Carried[i].Offset}, nil
		case len(page.Batches) > 0:
			return page.Batches[0].Begin(), nil
		case page.IsEmpty():
			page.End.Offset, err = v.visibleEnd(ctx, page.End.Offset)
			return page.End, err
		}
		from = page.Carried[len(page.Carried)-1].Offset + 1
	}
}
