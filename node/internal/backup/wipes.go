package backup

import (
	"encoding/json"
	"time"
)

// BreakChains makes every attempt that begins from now on independent of the earlier attempts, whose snapshots and logs
// may contain erased data. Any node takes it. The answer is a [Noted]. Local message.
type BreakChains struct{}

func (*BreakChains) addTo(n *note) { n.Renew = n.Ticket }

// ProgressKey is the key of the metadata whose value [ProgressOf] reads.
const ProgressKey = noteKey

// Progress says how far the schedule has got. It is zero if the cluster has never tried to write a point.
type Progress struct {
	// Attempt is the ticket of the latest attempt, and Point the ticket of the newest point.
	Attempt, Point uint64
	// Break is the highest ticket that later points don't depend on.
	Break uint64
	// OlderExpire is when the points before the newest will have been deleted, if the schedule keeps running.
	OlderExpire time.Time
}

// ProgressOf decodes the value of [ProgressKey].
func ProgressOf(value []byte, clusterID string) Progress {
	var n note
	if json.Unmarshal(value, &n) != nil || n.Cluster != clusterID || n.Series == "" {
		return Progress{}
	}
	newest, keep := n.newest(), n.Policy.Keep
	return Progress{
		Attempt: n.Ticket, Point: newest.Ticket, Break: n.Renew,
		OlderExpire: newest.Time.Add(keep + keep/sweepsPerKeep + 2*n.Policy.Every),
	}
}
