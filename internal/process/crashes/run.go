package crashes

import (
	"cmp"
	"slices"
	"time"

	"go.uber.org/zap"
)

// Verdict says what is to become of a piece.
type Verdict uint8

const (
	// Proceed lets it run.
	Proceed Verdict = iota
	// Wait lets it run later. The caller asks again after AskAgain.
	Wait
	// SetAside says that it must not run, because it keeps ending its process.
	SetAside
	// Paused says that nothing runs in this process.
	Paused
	// Suspected is SetAside for a piece that may be innocent. It must be kept for an operator to retry.
	Suspected
)

const (
	// AskAgain is the time after which a piece that waits asks again. It keeps its claim for claimFor.
	AskAgain = 100 * time.Millisecond
	claimFor = 5 * AskAgain
	// settleFor is for how long no attempt must have begun before a turn is tried.
	settleFor = time.Second
	// longestTurn is after how long the trial of a turn no longer keeps others waiting. An ordinary actor may block.
	longestTurn = 30 * time.Second
	// See Run.isCalm.
	promptFor    = time.Second
	runawayBytes = 64 << 20
	calmDeaths   = 16
	// maxRefused bounds the turns whose refusal outlasts their records.
	maxRefused = 1024
)

// Run is a piece from its beginning until its outcome is committed. A nil Run is one that needs no note.
type Run struct {
	guard *Guard
	noted
	offset int64 // 0 once it is closed
	began  time.Duration
	record record
	// original is the id of the same input without its failures if that was refused, and otherwise 0.
	original uint64

	// Of a trial.
	description Description
	memory      uint64 // of the process when it began
}

// court keeps trials apart from each other, and from attempts that might be the real cause of a death.
type court struct {
	trials   []*Run
	watched  []*Run // the attempts with a record, which are acquitted if they last
	suspects int

	lastAttempt  time.Duration // when one began
	lastOrdinary time.Duration // the same, apart from trials
	// Until these times a suspect is waiting for its trial.
	turnWaits, attemptWaits time.Duration
}

// admits reports whether a piece may begin now. A suspect that may not keeps other attempts from beginning.
func (c *court) admits(sort Sort, r record, now time.Duration) bool {
	turnOnTrial := slices.ContainsFunc(c.trials, func(t *Run) bool { return t.sort != Attempt })
	switch suspect := r.isSuspect(sort); {
	case sort == Command, sort == Turn && !suspect:
		return true
	case !suspect:
		return len(c.trials) == 0 && now >= max(c.turnWaits, c.attemptWaits)
	case sort == Turn:
		if turnOnTrial || now-c.lastAttempt < settleFor {
			c.turnWaits = now + claimFor
			return false
		}
	case turnOnTrial || now < c.turnWaits || len(c.trials) >= r.width() || now-c.lastOrdinary < r.window():
		c.attemptWaits = now + claimFor
		return false
	}
	return true
}

// holdsTurns lets an attempt that has returned get its outcome committed.
func (c *court) holdsTurns() bool {
	return slices.ContainsFunc(c.trials, func(t *Run) bool { return t.record.crowded && (t.sort != Attempt || !t.is(flagReturned)) })
}

func (c *court) dismiss(r *Run) {
	isIt := func(other *Run) bool { return other == r }
	if r.record.deaths > 0 {
		c.trials, c.watched = slices.DeleteFunc(c.trials, isIt), slices.DeleteFunc(c.watched, isIt)
	}
}

// Begin is called right before the app's code gets a piece. If that may proceed, the caller must close the run.
func (g *Guard) Begin(p Piece) (*Run, Verdict) {
	switch {
	case !g.Alert():
		return nil, Proceed
	case g.paused:
		return nil, Paused
	}
	id := p.ID()
	g.mu.Lock()
	defer g.mu.Unlock()
	now, r := g.env.Boot(), g.known[id]
	if verdict := g.verdict(id, p.Sort); verdict != Proceed {
		g.refuse(p, id, verdict, now)
		return nil, verdict
	}
	original := g.refusedOriginal(p)
	trial := r.isSuspect(p.Sort)
	if trial {
		g.suspect = sighting{p.describe(), now + claimFor}
	}
	switch {
	case !g.court.admits(p.Sort, r, now):
		return nil, Wait
	case p.Sort == Attempt:
		g.court.lastAttempt = now
		if !trial {
			g.court.lastOrdinary = now
		}
	case g.watches(now):
		g.watchLeft--
	case r.deaths == 0 && original == 0 && len(g.court.trials) == 0:
		return nil, Proceed
	}
	run := &Run{guard: g, noted: noted{id: id, sort: p.Sort, beganMs: milliseconds(now)}, offset: g.notes.take(), began: now, record: r, original: original}
	if p.Sort == Attempt && r.deaths > 0 {
		g.court.watched = append(g.court.watched, run)
	}
	if trial {
		g.beginTrial(run, now)
	} else if len(g.court.trials) > 0 {
		run.flags = flagBeside
	}
	g.notes.put(run.offset, run.slot())
	return run, Proceed
}

func (g *Guard) verdict(id uint64, sort Sort) Verdict {
	return cmp.Or(g.known[id].verdict(sort), g.refused[id].verdict)
}

// refusedOriginal returns Run.original. A retry that succeeds must clear that piece too, because an equal input may
// come again, as that of a repeating reminder does.
func (g *Guard) refusedOriginal(p Piece) uint64 {
	if p.Failures == 0 {
		return 0
	}
	if id := p.original().ID(); g.verdict(id, p.Sort) != Proceed {
		return id
	}
	return 0
}

func (g *Guard) beginTrial(run *Run, now time.Duration) {
	run.flags, run.description, run.memory = flagTrial, g.suspect.Description, g.notes.memory()
	if len(g.court.trials) == 0 { // of those that are tried together, the log names the first
		g.log.Warn("trying work that was open when processes died", zap.String("work", run.description.What), zap.String("key", run.description.Key),
			zap.Uint8("deaths", run.record.deaths), zap.Uint8("blamed", run.record.blamed))
	}
	g.court.trials = append(g.court.trials, run)
	g.publish(now)
}

func (g *Guard) refuse(p Piece, id uint64, verdict Verdict, now time.Duration) {
	g.setAsides.Add(1)
	g.setAside = sighting{p.describe(), now + reportFor}
	_, again := g.refused[id]
	if p.Sort == Turn && (again || len(g.refused) < maxRefused) {
		g.refused[id] = refusal{verdict, now + alertFor}
	}
	if !again {
		g.log.Error("setting work aside, because processes keep dying while it runs", zap.String("work", g.setAside.What), zap.String("key", p.Key))
	}
}

// endWindows acquits the attempts that have outlived their records, and ends trials that take too long.
func (g *Guard) endWindows(now time.Duration) {
	for _, r := range slices.Clone(g.court.trials) {
		switch {
		case r.sort != Attempt && now-r.began >= longestTurn:
			g.court.dismiss(r)
		case r.sort == Attempt && r.isCalm(now, g.notes.memory()) != r.is(flagCalm):
			r.flags ^= flagCalm
			g.notes.put(r.offset, r.slot())
		}
	}
	for _, r := range slices.Clone(g.court.watched) {
		if now-r.began >= r.record.window() {
			g.court.dismiss(r)
			g.acquit(r.id, now)
			r.flags &^= flagTrial
			g.notes.put(r.offset, r.slot())
		}
	}
}

// isCalm reports whether a death at this moment of a trial would look like a kill: the attempt has got past its
// beginning, and memory is not running away, as it does before a stack overflow, too. Only very many such deaths
// are blamed on it.
func (r *Run) isCalm(now time.Duration, memory uint64) bool {
	return now-r.began >= promptFor && memory < r.memory+max(r.memory/2, runawayBytes) && r.record.deaths < calmDeaths
}

// OnTrial reports whether the piece began as a suspect.
func (r *Run) OnTrial() bool { return r != nil && r.record.isSuspect(r.sort) }

// Return notes that the app's code has returned. It may have left a goroutine that ends the process before
// the outcome is committed, so the run stays open.
func (r *Run) Return() {
	if r == nil {
		return
	}
	g := r.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.offset != 0 {
		r.flags |= flagReturned
		g.notes.put(r.offset, r.slot())
		g.holds.Store(g.court.holdsTurns())
	}
}

// Close ends a run without a judgement. It may be repeated.
func (r *Run) Close() {
	if r == nil {
		return
	}
	g := r.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.offset != 0 {
		g.notes.release(r.offset)
		r.offset = 0
		g.court.dismiss(r)
		g.holds.Store(g.court.holdsTurns())
	}
}

// Acquit closes a run that the process has survived, and clears its piece of suspicion. It may follow Close.
func (r *Run) Acquit() {
	r.Close()
	if r == nil || r.record.deaths == 0 && r.original == 0 {
		return
	}
	g := r.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	g.acquit(r.id, g.env.Boot())
	if r.original != 0 {
		g.acquit(r.original, g.env.Boot())
	}
}
