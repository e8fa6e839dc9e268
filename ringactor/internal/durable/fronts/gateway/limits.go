package gateway

import (
	"sync"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/footprint"
)

// The limits of a node, for all its handlers together.
const (
	maxCalls     = 4096
	maxCallBytes = 64 << 20 // the total size of the open calls' bodies
	maxStreams   = 10_000
)

type limits struct{ calls, callBytes, decodedBytes, streams *limit }

func newLimits[Node comparable](node Node, metrics actors.Metrics) limits {
	of := func(name string, most int, gauge actors.Gauge) *limit {
		return &limit{account{node, name}, most, gauge}
	}
	return limits{
		calls:        of("calls", maxCalls, metrics.Gauge("rivven_http_calls", "Exposed messages that are being received or wait for their answer; at most 4,096.")),
		callBytes:    of("bytes", maxCallBytes, metrics.Gauge("rivven_http_call_bytes", "Bytes that were read of the bodies of these calls; at most 64 MiB.")),
		decodedBytes: of("decoded", footprint.MaxTotal, metrics.Gauge("rivven_http_call_decoded_bytes", "Estimated memory of the decoded messages of large calls; at most 128 MiB.")),
		streams:      of("streams", maxStreams, metrics.Gauge("rivven_http_streams", "Open streams of exposed events; at most 10,000.")),
	}
}

type account struct {
	node any // identifies the node, and is used only as part of a map key
	name string
}

// used counts how much of each limit each node is using. Entries are deleted at 0, so that the map doesn't keep a
// stopped node from being garbage collected.
var (
	usedMu sync.Mutex
	used   = map[account]int{}
)

// limit bounds one resource of a node.
type limit struct {
	account account
	most    int
	gauge   actors.Gauge
}

// take reserves n units of the resource, and reports whether they fit. If so, the caller must release them.
func (l *limit) take(n int) bool {
	usedMu.Lock()
	defer usedMu.Unlock()
	now := used[l.account] + n
	if now > l.most {
		return false
	}
	used[l.account] = now
	if now == 0 {
		delete(used, l.account)
	}
	l.gauge.Set(float64(now))
	return true
}

func (l *limit) release(n int) { l.take(-n) }
