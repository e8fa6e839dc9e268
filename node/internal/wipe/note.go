package wipe

import (
	"cmp"
	"encoding/json"
	"time"
)

// note is a stored format: the value of wipenotes.Key, as JSON. Its times are Unix milliseconds.
type note struct {
	// Cluster is the id of the cluster that wrote the note.
	Cluster string `json:"cluster"`
	// Pending is the time of the oldest erasure that no round covers, or 0.
	Pending int64 `json:"pending,omitempty"`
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

// report is a stored format: the value of a node's key below wipenotes.ReportPrefix, as JSON.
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

// begin starts a round, which takes over the erasures of an unfinished round.
func (n *note) begin(now time.Time) {
	n.Round++
	n.Open = openRound{Pass: 1, Began: now.UnixMilli(), Since: cmp.Or(n.owedSince(), now.UnixMilli())}
	n.Pending = 0
}

func (n *note) end(now time.Time, expires int64) {
	n.Last = endedRound{Round: n.Round, At: now.UnixMilli(), Point: n.Open.Point, Expires: expires}
	n.Open = openRound{}
}
