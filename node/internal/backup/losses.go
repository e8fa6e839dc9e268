package backup

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
)

// spansMax bounds the size of the note. Beyond it, intact points between old broken ones count as broken.
const spansMax = 64

// losses is the part of the note that says what the destination has lost. Its JSON is a stored format.
type losses struct {
	// Since is the first ticket at the present destination. Earlier points may be elsewhere.
	Since uint64 `json:"since,omitempty"`
	// Broken has the kept points that can't be restored, and Accepted those that an operator knows of.
	Broken   points.Spans `json:"broken,omitempty"`
	Accepted points.Spans `json:"accepted,omitempty"`
	// Reason describes the loss that was found last.
	Reason string `json:"reason,omitempty"`
}

// checks is the part of the note with the progress of the checks. Its JSON is a stored format.
type checks struct {
	// Round is that of the latest check, which alone may record its results.
	Round uint64 `json:"round,omitempty"`
	// Next is the highest ticket that is still to be checked, 0 between two checks.
	Next uint64 `json:"next,omitempty"`
	// Began is the elapsed time of the series at which the last check began.
	Began time.Duration `json:"began,omitempty"`
	// Wanted says that there has been a sign of a loss since then.
	Wanted bool `json:"wanted,omitempty"`
	// Ended is when the last check ended, in seconds of Unix time.
	Ended int64  `json:"ended,omitempty"`
	Error string `json:"error,omitempty"`
}

// addBroken records a loss.
func (n *note) addBroken(reason string, broken ...points.Span) {
	if len(points.Spans(broken).Since(n.newest().Oldest).Without(n.Losses.Broken...)) > 0 {
		n.Losses.Broken, n.Losses.Reason = n.Losses.Broken.With(broken...), reason
	}
}

// tidy forgets the points that have expired or are intact again.
func (l *losses) tidy(oldest uint64) {
	l.Broken = l.Broken.Since(oldest).AtMost(spansMax)
	l.Accepted = l.Broken.Without(l.unaccepted()...).AtMost(spansMax)
	if len(l.Broken) == 0 {
		l.Reason = ""
	}
}

func (l *losses) unaccepted() points.Spans { return l.Broken.Without(l.Accepted...) }

// moveOn forgets what is known of a destination or a folder that the latest attempt has left.
func (n *note) moveOn() {
	n.Losses, n.Checks = losses{Since: n.Ticket}, checks{Round: n.Checks.Round + 1, Wanted: true}
	n.Logs.FullSince = 0
}

// hasPointHere reports whether the present destination should have the newest point.
func (n *note) hasPointHere() bool { return n.Losses.Since != 0 && n.newest().Ticket >= n.Losses.Since }
