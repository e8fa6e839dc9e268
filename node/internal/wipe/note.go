package wipe

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

// note is a stored format: the value of wiping.Key, as JSON. Its times are Unix milliseconds.
type note struct {
	// Cluster is the id of the cluster that wrote the note.
	Cluster string `json:"cluster"`
	// Pending is the time of the oldest erasure that no round covers, or 0.
	Pending int64 `json:"pending,omitempty"`
	// PendingIn has the partitions with those erasures.
	PendingIn wiping.Scope `json:"pending_in,omitempty"`
	// Round counts the rounds that have begun.
	Round uint64 `json:"round,omitempty"`
	// Open is the latest round until it ends.
	Open openRound `json:"open,omitzero"`
	// Last is the latest round that has ended.
	Last endedRound `json:"last,omitzero"`
}

type openRound struct {
	Pass  uint64 `json:"pass"` // from 1
	Began int64  `json:"began"`
	// Since is the time of the oldest erasure that the round covers, or Began if none is known.
	Since int64 `json:"since"`
	// Scope has the partitions that the round is known to concern. Whoever widens it begins the next pass.
	Scope wiping.Scope `json:"scope,omitempty"`
	// BrokeEarly says that the chains of restore points were broken while some nodes were late.
	BrokeEarly bool `json:"broke_early,omitempty"`
	// Wiped says that all nodes have finished. Point is then the last restore point that may contain erased data, or 0.
	Wiped bool   `json:"wiped,omitempty"`
	Point uint64 `json:"point,omitempty"`
}

type endedRound struct {
	Round uint64 `json:"round"`
	At    int64  `json:"at"`
	Point uint64 `json:"point,omitempty"`
	// Expires is when Point will be gone. It is 0 if no node takes backups any longer.
	Expires int64 `json:"expires,omitempty"`
}

// pass identifies one visit of all nodes to their files.
type pass struct {
	Round  uint64 `json:"round"`
	Number uint64 `json:"pass"`
	// Began tells rounds with the same number apart, in case somebody has deleted the note.
	Began int64 `json:"began"`
}

// round is the same for all passes of a round.
func (p pass) round() pass { return pass{Round: p.Round, Began: p.Began} }

// report is a stored format: the value of a node's key below wiping.ReportPrefix, as JSON.
type report struct {
	pass
	// Waits says why the node hasn't finished the pass, and is "" once it has. It never contains users' data.
	Waits string `json:"waits,omitempty"`
	// NeedsOperator says that nothing is left but files which the node may not delete.
	NeedsOperator bool `json:"needs_operator,omitempty"`
	// Stalled says that the node rewrites nothing, because it waits for others.
	Stalled bool `json:"stalled,omitempty"`
	// Rewrote says that a replica had something to do in this pass.
	Rewrote bool `json:"rewrote,omitempty"`
	// Backups says that the node has a schedule of backups.
	Backups bool `json:"backups,omitempty"`
}

func (r report) finishes(p pass) bool { return r.pass == p && r.Waits == "" }

// longAgo stands for the time of an erasure if that is unknown.
const longAgo = 1

// decodeNote errs on the side of wiping. An unreadable note owes a wipe, and so does the unfinished round that a restore
// brings along from another cluster.
func decodeNote(value []byte, cluster string) note {
	var n note
	switch {
	case len(value) == 0:
		return note{Cluster: cluster}
	case json.Unmarshal(value, &n) != nil:
		return note{Cluster: cluster, Pending: longAgo}
	case n.Cluster != cluster:
		return note{Cluster: cluster, Pending: n.owedSince(), Round: n.Round}
	}
	return n
}

func (n *note) isOpen() bool { return n.Open.Pass > 0 }

func (n *note) pass() pass { return pass{Round: n.Round, Number: n.Open.Pass, Began: n.Open.Began} }

// owedSince returns the time of the oldest erasure that may still be in files, or 0.
func (n *note) owedSince() int64 { return cmp.Or(n.Open.Since, n.Pending) }

func (n *note) pendingScope() wiping.Scope {
	if n.Pending == 0 {
		return wiping.Nothing
	}
	return n.PendingIn
}

// addErasures records that a wipe is owed for some partitions.
func (n *note) addErasures(now time.Time, scope wiping.Scope) {
	n.PendingIn = n.pendingScope().With(scope)
	n.Pending = cmp.Or(n.Pending, now.UnixMilli())
}

// begin starts a round, which takes over the erasures of an unfinished round.
func (n *note) begin(now time.Time) {
	scope := n.pendingScope()
	if n.isOpen() {
		scope = scope.With(n.Open.Scope)
	}
	n.Round++
	n.Open = openRound{Pass: 1, Began: now.UnixMilli(), Since: cmp.Or(n.owedSince(), now.UnixMilli()), Scope: scope}
	n.Pending, n.PendingIn = 0, ""
}

func (n *note) end(now time.Time, expires int64) {
	if n.Open.Scope != wiping.Nothing { // otherwise the points of the previous round are still the last with erased data
		n.Last.Point, n.Last.Expires = n.Open.Point, expires
	}
	n.Last.Round, n.Last.At = n.Round, now.UnixMilli()
	n.Open = openRound{}
}
