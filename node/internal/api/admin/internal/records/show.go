package records

import (
	"math"
	"slices"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// recordWeight and headerWeight are about what an empty record and an empty header take in memory.
const recordWeight, headerWeight = 256, 96

var fates = map[ledger.Fate]client.RecordFate{
	ledger.Committed: client.FateCommitted,
	ledger.Open:      client.FateOpen,
	ledger.Aborted:   client.FateAborted,
	ledger.Lost:      client.FateLost,
}

// page is a part of a log, with the runs of its records that belong to transactions.
type page struct {
	topiclog.Page
	runs       []ledger.Run
	hasRecords bool
	// isClipped means that the log has returned further events, which lie after the end of the read.
	isClipped bool
}

// isTombstone is false in a plain topic, which can't tell a null value from an empty one.
func (p *page) isTombstone(e *topiclog.Event) bool { return p.hasRecords && e.Data == nil }

// runOf reports false for an event outside of transactions.
func (p *page) runOf(e *topiclog.Event) (ledger.Run, bool) {
	i, found := slices.BinarySearchFunc(p.runs, e.Offset, ledger.Run.Compare)
	if !found {
		return ledger.Run{}, false
	}
	return p.runs[i], true
}

// show returns one of the page's events as the API shows it, and the memory that this takes. The result shares no
// memory with the page.
func (p *page) show(e *topiclog.Event, isWhole bool) (_ client.Record, weight int) {
	r := client.Record{
		Partition: p.Partition,
		Offset:    e.Offset,
		Time:      e.Time.UTC(),
		Tombstone: p.isTombstone(e),
		ValueSize: len(e.Data),
	}
	if at := e.ProducedAt.UTC(); at.Year() >= 0 && at.Year() <= 9999 { // JSON can't show all that a producer may send
		r.ProducedAt = at
	}
	if run, found := p.runOf(e); found {
		r.Transaction = fates[run.Fate]
	}
	most := client.RecordPreviewBytes
	if isWhole {
		most = math.MaxInt
	}
	weight = recordWeight
	take := func(b []byte, room int) []byte {
		part := cut(b, room)
		r.Cut = r.Cut || len(part) < len(b)
		weight += len(part)
		return part
	}
	value := e.Data
	if value == nil && !r.Tombstone {
		value = []byte{}
	}
	r.KeyValue = client.NewKeyValue(take(e.Key, most), take(value, most))
	for _, h := range e.Headers {
		if most <= 0 {
			r.Cut = true
			break
		}
		r.Headers = append(r.Headers, client.NewKeyValue(take(append([]byte{}, h.Key...), most), take(h.Value, most)))
		most -= headerWeight + len(h.Key) + len(h.Value)
		weight += headerWeight
	}
	return r, weight
}

// cut returns at most the first bytes of b. It ends between two characters, so that text stays text.
func cut(b []byte, most int) []byte {
	if len(b) <= most {
		return b
	}
	for end := most; end > max(0, most-utf8.UTFMax); end-- {
		if utf8.RuneStart(b[end]) {
			return b[:end]
		}
	}
	return b[:most]
}

func sizeOf(e *topiclog.Event) int {
	size := len(e.Key) + len(e.Data)
	for _, h := range e.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}
