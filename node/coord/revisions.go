package coord

import "sync"

// revisions remembers the cluster in which a client has handed out its revisions. A restore creates
// another cluster that uses the same revisions again, and it may happen between a list and the
// watch that continues it.
type revisions struct {
	mu sync.Mutex
	// The ranges of the last two clusters.
	present, former revisionRange
}

type revisionRange struct {
	cluster     string
	first, last uint64
}

func (r *revisions) note(cluster string, revision uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if cluster != r.present.cluster {
		r.former, r.present = r.present, revisionRange{cluster, revision, revision}
	}
	r.present.first, r.present.last = min(r.present.first, revision), max(r.present.last, revision)
}

// clusterOf returns "" for a revision that the caller has from elsewhere.
func (r *revisions) clusterOf(revision uint64) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, known := range [...]revisionRange{r.present, r.former} {
		if known.first <= revision && revision <= known.last {
			return known.cluster
		}
	}
	return ""
}
