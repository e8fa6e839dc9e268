package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	// urgentRest is the pause between two attempts while a disk waits for a point.
	urgentRest = time.Second
	// retriesPerCheck is how much more often the archive is checked while that fails for a log.
	retriesPerCheck = 24
	// witnessPause follows a look for the marker, and gapsInterval one at the gaps of all indexes.
	witnessPause, gapsInterval = 5 * time.Second, 3 * time.Second
)

// archiveWatch is what a scheduler does for the archives, apart from the attempts. All moments are times of Env.Boot.
type archiveWatch struct {
	catalog        *archive.Catalog
	check, witness *task // the latest ones, or nil
	// urgentFrom is when a point may begin that a disk waits for.
	urgentFrom, checkFrom, witnessFrom, gapsFrom time.Duration
	// seen is the marker that this node has found, and blind the error if it hasn't found the present one.
	seen  uint64
	blind error
	// adopted counts the archives that were adopted when the latest check began. The check after an adoption gets no rest.
	adopted int
	// gap describes a loss that nobody has accepted, or is empty.
	gap string
}

// onEnd takes any task that has ended.
func (w *archiveWatch) onEnd(s *scheduler, t *task) {
	switch now := s.env.Boot(); t {
	case s.attempt:
		w.urgentFrom = now + min(urgentRest, s.every()/10)
	case w.check:
		w.checkFrom = now + min(s.every()/10, restMax)
	case w.witness:
		w.witnessFrom = now + witnessPause
	}
}

// checkArchives starts a check if one is due. Deletions wait for it, so backup.check_every can't make it rarer.
func (s *scheduler) checkArchives(ctx actor.Context, now time.Duration) {
	w, state := &s.archives, s.archives.catalog.State()
	rests := now < w.checkFrom && len(state.Adopted) == w.adopted
	if w.check.runs() || rests || state.Marker == 0 || state.Owner != s.note.Series || !s.mayCheck(&s.note) {
		return
	}
	period := cmp.Or(s.duty.policy.Keep, s.Keep) / checksPerKeep
	if state.Check.Error != "" {
		period /= retriesPerCheck
	}
	period = max(min(period, cmp.Or(s.CheckEvery, period)), s.every())
	if began := state.Check.Began; state.CheckWanted || began == 0 || s.elapsedAt(s.newest, now) >= began+period {
		w.check, w.adopted = s.newTask(ctx), len(state.Adopted)
		k := &archiveCheck{task: w.check}
		k.start(ctx, k.run, k.noteError)
	}
}

// witnessMarker has each node look for the marker once, and say so if the cluster still needs that.
func (s *scheduler) witnessMarker(ctx actor.Context) {
	w, state, self := &s.archives, s.archives.catalog.State(), s.cfg.NodeID
	isNeeded := func(s *archive.State) bool {
		return len(s.SeenBy) < witnessesNeeded && !slices.Contains(s.SeenBy, self)
	}
	if state.Marker == 0 || state.To != s.own.To || w.seen == state.Marker && !isNeeded(state) {
		w.blind = nil
		return
	}
	if w.witness.runs() || s.env.Boot() < w.witnessFrom {
		return
	}
	t := s.newTask(ctx)
	w.witness = t
	t.start(ctx, func(ctx context.Context) {
		err := archive.CheckMarker(ctx, t.Bucket, state.Owner, state.Marker)
		if err == nil {
			_ = w.catalog.UpdateState(ctx, func(now *archive.State) error { // it is tried again while it is needed
				if now.Marker == state.Marker && now.To == state.To && isNeeded(now) {
					now.SeenBy = append(now.SeenBy, self)
				}
				return nil
			})
		}
		_ = t.do(ctx, func() error {
			w.blind = err
			if err == nil {
				w.seen = state.Marker
			}
			return nil
		})
	}, nil)
}

// archiveProblems returns the findings about the archives. One without a message is withdrawn.
func (s *scheduler) archiveProblems() []actors.Problem {
	w, state := &s.archives, s.archives.catalog.State()
	if now := s.env.Boot(); now >= w.gapsFrom && state.Cluster != "" {
		w.gap, w.gapsFrom = firstGap(w.catalog), now+gapsInterval
	}
	return []actors.Problem{s.archiveFailure(state), archiveDamage(state, w.gap), borrowing(state), straysOf(&state.Check)}
}

func firstGap(c *archive.Catalog) string {
	for _, l := range c.Logs() {
		if len(l.Gaps) == 0 || !c.HasTopic(l.Key) {
			continue
		}
		for _, g := range l.OpenGaps() {
			return fmt.Sprintf("%v lacks the records from offset %d up to %d", l.Key, max(g.From, l.Start), g.End.Offset)
		}
	}
	return ""
}

func (s *scheduler) archiveFailure(state *archive.State) actors.Problem {
	p := actors.Problem{Cause: string(client.CauseArchiveFailing)}
	p.NextStep = `test the destination with "rivven-node config check FILE --backup"`
	switch check := &state.Check; {
	case state.Pause != "":
		p.Message = "the archive is paused, because " + state.Pause
		if state.Pause == movedPause && check.Error != "" {
			p.Message += ": " + check.Error
		}
		p.NextStep = "mount the destination, or copy the folder archive/ to it, or go back to the old backup.to; " +
			`if the archive is gone for good, run "rivven-node archive resume --accept-missing"`
	case state.Rule != "":
		p.Message = "the archive is paused, because " + state.Rule
		p.NextStep = "change the bucket's lifecycle rules, so that they only remove noncurrent versions"
	case len(check.Absent) > 0:
		p.Message = "some topics need the archive of " + strings.Join(check.Absent, " and ") + ", which isn't at this destination"
		p.NextStep = "copy that cluster's folder from archive/ of its destination, or trim the topics"
	case s.archives.blind != nil:
		p.Message = fmt.Sprintf("node %d can't find the archive: %s", s.cfg.NodeID, oneLine(s.archives.blind))
	case state.Error != "":
		p.Message = "the disks can't drop archived records: " + state.Error
	case check.Error != "":
		p.Message = "the check of the archive fails: " + check.Error
	}
	return p
}

func archiveDamage(state *archive.State, gap string) actors.Problem {
	p := actors.Problem{Cause: string(client.CauseArchiveDamaged)}
	switch {
	case state.Loss != "":
		p.Message = "the disks keep all their records, because the destination has lost some: " + state.Loss
		p.NextStep = `find out what changes the destination, bring the objects back if you can, and run "rivven-node archive resume"`
	case gap != "":
		p.Message = "the archive of " + gap
		p.NextStep = `bring the objects back and run "rivven-node archive resume", or give the records up with "rivven-node topics accept-loss"`
	}
	return p
}

func borrowing(state *archive.State) actors.Problem {
	p := actors.Problem{Cause: string(client.CauseArchiveBorrowed)}
	const adopt = `if the old cluster has ended for good, run "rivven-node archive adopt"`
	switch check := &state.Check; {
	case len(check.ClaimedBy) > 0:
		p.Message = "nothing is deleted from the archive, because the cluster " + check.ClaimedBy[0] + " has claimed it"
		p.NextStep = "stop one of the two clusters; if that was the other, delete the object " + archive.ClaimPath(state.Owner, check.ClaimedBy[0])
	case check.BorrowedBytes > 0:
		p.Message = fmt.Sprintf("%d MiB of the archive are borrowed from the cluster from which this one was restored, "+
			"which may expire them", (check.BorrowedBytes+1<<20-1)>>20)
		p.NextStep = adopt
	case len(check.Abandoned) > 0:
		p.Message = "no cluster looks after the archive of " + check.Abandoned[0] + ", from which this one was restored"
		p.NextStep = adopt
	case len(check.SparedFor) > 0:
		p.Message = "nothing is deleted from the adopted archive, because the restore points of " + check.SparedFor[0] + " may need it"
		p.NextStep = "delete the destination's folder " + check.SparedFor[0] + "/ once you no longer need those points"
	}
	return p
}

func straysOf(check *archive.Check) actors.Problem {
	p := actors.Problem{Cause: string(client.CauseArchiveStrays)}
	if check.Strays > 0 {
		p.Message = fmt.Sprintf("no topic needs %s of the archive, such as %s", plural.Of(check.Strays, "object"), check.Stray)
		p.NextStep = "delete them, unless they belong to a topic that a restore has forgotten, and that you want to adopt"
	}
	return p
}
