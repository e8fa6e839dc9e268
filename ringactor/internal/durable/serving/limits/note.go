package limits

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
)

// Permits are never stored, so none can leak. A limit's note, its record in the metadata, only says which nodes may
// hold some. A new ledger grants nothing until each of these nodes has reported or its lease must have lapsed. After a
// planned move of the limiter, that takes one round of exchanges.

// Stored formats: the configuration key of a limit's note is NotePrefix and its name.
const (
	NotePrefix  = "cluster$limits/"
	noteVersion = 1
)

const (
	// saveInterval is the least time between two saves of a rate's recent starts, which are otherwise saved every
	// sixteenth of the rate's period. The next limiter counts unsaved starts as if they had just happened.
	saveInterval = 2 * time.Second
	// clockSlack is how far a new limiter's wall clock may be ahead of the clock of the limiter that saved the starts.
	clockSlack = time.Second
)

// saving tracks which changes of the ledger haven't been saved in the metadata yet.
type saving struct {
	changes, saved uint64 // counts of the changes that must be stored at once, and of those stored so far
	starts         bool
	at             time.Duration
}

// ParseNote decodes a stored note. Empty input gives the note of a limit that was never used.
func ParseNote(stored []byte) (*Note, error) {
	n := &Note{}
	if err := proto.Unmarshal(stored, n); err != nil {
		return nil, fmt.Errorf("the note of the limit is malformed: %w", err)
	}
	if n.GetVersion() > noteVersion {
		return nil, fmt.Errorf("the note of the limit has version %d: upgrade this node", n.GetVersion())
	}
	n.Version = noteVersion
	return n, errors.Join(n.GetDeclared().Rule().Validate(), n.GetOverride().Rule().Validate())
}

// NewLedger creates a ledger from a stored note. The caller must have claimed the note, so that the previous limiter
// stops renewing leases within [Authority].
func NewLedger(n *Note, now time.Duration, wall time.Time) *Ledger {
	l := &Ledger{declared: n.GetDeclared().Rule(), override: n.GetOverride().Rule(), unsure: n.GetUnsure(), tenants: map[uint64]*tenant{}}
	for _, h := range n.GetHolders() {
		l.holders = append(l.holders, &holder{
			node: h.GetNode(), incarnation: h.GetIncarnation(), started: h.GetStarted(), heard: now + Authority, awaited: true, listed: true,
		})
	}
	written := now - min(max(wall.Sub(time.UnixMilli(n.GetWallMs())), clockSlack)-clockSlack, 2*MaxPer)
	for _, s := range n.GetStarts() {
		l.window.Add(written-time.Duration(s.GetAgeNs()), int(s.GetCount()))
	}
	return l
}

// NeedsSaving reports whether the ledger has changes that are due to be written to the metadata.
func (l *Ledger) NeedsSaving(now time.Duration) bool {
	per, s := l.Rule().Per, l.saving
	return s.saved < s.changes || s.starts && per > saveInterval && now >= s.at+max(per/16, saveInterval)
}

// Note returns the limit's record for the metadata, without token and epoch. Call saved once it is stored, and before
// the next call of Note.
func (l *Ledger) Note(now time.Duration, wall time.Time) (n *Note, saved func()) {
	n = &Note{Version: noteVersion, Declared: l.declared.Values(), Override: l.override.Values(), WallMs: wall.UnixMilli(), Unsure: l.unsure}
	holders, changes := slices.Clone(l.holders), l.saving.changes
	for _, h := range holders {
		n.Holders = append(n.Holders, &Holder{Node: h.node, Incarnation: h.incarnation, Started: h.started})
	}
	for _, s := range l.window.stamps {
		n.Starts = append(n.Starts, &Starts{AgeNs: int64(now - s.at), Count: uint32(s.count)})
	}
	l.saving.starts, l.saving.at = false, now
	return n, func() {
		l.saving.saved = changes
		for _, h := range holders {
			h.listed = true
		}
	}
}

// Changes returns the number of changes so far. Pass it to [Ledger.HasSaved] to learn when they are stored.
func (l *Ledger) Changes() uint64 { return l.saving.changes }

// HasSaved reports whether the stored note includes all changes up to a count that Changes has returned.
func (l *Ledger) HasSaved(changes uint64) bool { return l.saving.saved >= changes }
