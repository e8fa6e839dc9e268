package backup

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

// BreakChains makes every attempt that begins from now on independent of what earlier attempts have saved of some
// partitions, whose snapshots and logs may contain erased data. Any node takes it. The answer is a [Noted]. Local message.
type BreakChains struct{ Of wiping.Scope }

// wiped says that the points up to a ticket may have erased data in the chains of some partitions.
type wiped struct {
	Through uint64       `json:"through"`
	Scope   wiping.Scope `json:"scope"`
}

func (b *BreakChains) addTo(n *note) {
	scope := b.Of
	if n.Wiped.Through > 0 && n.newest().Ticket <= n.Wiped.Through { // no point has followed the previous break yet
		scope = scope.With(n.Wiped.Scope)
	}
	if scope == wiping.Everything {
		n.Renew = n.Ticket
		return
	}
	n.Wiped = wiped{n.Ticket, scope}
}

func (n *note) brokenThrough() uint64 { return max(n.Renew, n.Wiped.Through) }

// ProgressKey is the key of the metadata whose value [ProgressOf] reads.
const ProgressKey = noteKey

// Progress says how far the schedule has got. It is zero if the cluster has never tried to write a point.
type Progress struct {
	// Attempt is the ticket of the latest attempt, and Point the ticket of the newest point.
	Attempt, Point uint64
	// Break is the ticket of the latest attempt before a [BreakChains] or a renewal.
	Break uint64
	// OlderExpire is when the points before the newest will have been deleted, if the schedule keeps running.
	OlderExpire time.Time
	// Complete is the last point with complete logs while the newest has short ones, and 0 otherwise. It doesn't expire.
	Complete uint64
}

// ProgressOf decodes the value of [ProgressKey].
func ProgressOf(value []byte, clusterID string) Progress {
	var n note
	if json.Unmarshal(value, &n) != nil || n.Cluster != clusterID || n.Series == "" {
		return Progress{}
	}
	newest, keep := n.newest(), n.Policy.Keep
	return Progress{
		Attempt: n.Ticket, Point: newest.Ticket, Break: n.brokenThrough(),
		OlderExpire: newest.Time.Add(keep + keep/sweepsPerKeep + 2*n.Policy.Every),
		Complete:    cmp.Or(n.Logs.Outlived, newest.Complete),
	}
}
