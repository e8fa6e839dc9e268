package router

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

type instruments struct {
	source                actors.Metrics
	waiting, waitingBytes actors.Gauge
	deferred              actors.Gauge
	streams, resent       actors.Counter
	relayed               actors.Counter
	relayRefused          actors.Counter
}

func newInstruments(m actors.Metrics) instruments {
	return instruments{
		source:       m,
		waiting:      m.Gauge("rivven_router_requests_waiting", "Requests of this node to keys that are not answered yet."),
		waitingBytes: m.Gauge("rivven_router_bytes_waiting", "Bytes of the requests that are not answered yet."),
		deferred:     m.Gauge("rivven_router_deferred", "Callers on this node that wait for a deferred reply."),
		streams:      m.Counter("rivven_router_streams_total", "Times the router began to send to the leader of a partition, after a change of leader or a lost message."),
		relayed:      m.Counter("rivven_router_relayed_total", "Messages that this node passed on between nodes that don't reach each other."),
		relayRefused: m.Counter("rivven_router_relay_refused_total", "Relayed messages that were dropped because the metadata doesn't allow their path."),
		resent:       m.Counter("rivven_router_requests_resent_total", "Requests that were sent again."),
	}
}

var latencyBuckets = []float64{0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10}

// kindMetrics are those of one kind. Unknown kinds share theirs, so that names that don't exist make no metrics.
type kindMetrics struct {
	source   actors.Metrics
	kind     string
	latency  actors.Histogram
	outcomes map[partition.Code]actors.Counter // CodeUnspecified stands for success
}

func newKindMetrics(m actors.Metrics, kind *metadata.Kind) kindMetrics {
	name := kind.GetName()
	if kind == nil {
		name = "unknown"
	}
	return kindMetrics{
		source: m, kind: name, outcomes: map[partition.Code]actors.Counter{},
		latency: m.Histogram("rivven_router_request_seconds", "Time until a request to a key was answered.", latencyBuckets, "kind", name),
	}
}

func (k *kindMetrics) observe(latency time.Duration, answer proto.Message) {
	k.count(outcomeOf(answer))
	k.latency.Observe(latency.Seconds())
}

// observeSends is observe for some sends that were delivered.
func (k *kindMetrics) observeSends(count uint64, latency time.Duration) {
	k.counter(partition.CodeUnspecified).Add(count)
	for range count {
		k.latency.Observe(latency.Seconds())
	}
}

func outcomeOf(answer proto.Message) partition.Code {
	switch failure := answer.(type) {
	case *partition.Failed:
		return failure.GetCode()
	case *consensus.Failed:
		return codeOf(failure)
	}
	return partition.CodeUnspecified
}

func (k *kindMetrics) count(code partition.Code) { k.counter(code).Add(1) }

func (k *kindMetrics) counter(code partition.Code) actors.Counter {
	if _, known := partition.Code_name[int32(code)]; !known {
		code = partition.CodeUnknownOutcome // from a node of a newer version
	}
	counter := k.outcomes[code]
	if counter == nil {
		outcome := "ok"
		if code != partition.CodeUnspecified {
			outcome = strings.ToLower(strings.TrimPrefix(code.String(), "CODE_"))
		}
		counter = k.source.Counter("rivven_router_requests_total", "Requests to keys, by kind and outcome.", "kind", k.kind, "outcome", outcome)
		k.outcomes[code] = counter
	}
	return counter
}
