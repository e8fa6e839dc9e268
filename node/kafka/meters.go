package kafka

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A reason says why a connection was closed or a request refused. It is the label of a metric.
type reason string

const (
	tooManyConnections reason = "connections"
	tooLarge           reason = "too_large"
	malformed          reason = "malformed"
	unsupported        reason = "unsupported"
	failedHandshake    reason = "handshake"
	notSignedIn        reason = "sign_in"
	forbidden          reason = "forbidden"
	idle               reason = "idle"
	stalled            reason = "stalled"
	cutOff             reason = "cut_off"
	afterPause         reason = "paused"
	tooManyTails       reason = "waiting_partitions"
	notCreated         reason = "not_created"
	panicked           reason = "panic"
)

// logInterval is the least time between two lines of the log with the same reason.
const logInterval = 10 * time.Second

// meters tell operators what the clients do, and which limits they meet.
type meters struct {
	log                             *zap.Logger
	connections                     actors.Gauge
	producedRecords, fetchedRecords actors.Counter
	reusedSequences                 actors.Counter
	refusals                        map[reason]actors.Counter

	mu       sync.Mutex
	loggedAt map[reason]time.Time
}

func newMeters(metrics actors.Metrics, log *zap.Logger) *meters {
	m := &meters{
		log:             log,
		connections:     metrics.Gauge("rivven_kafka_connections", "Open connections of Kafka's clients."),
		producedRecords: metrics.Counter("rivven_kafka_produced_records_total", "Records that Kafka's clients have produced through this node."),
		fetchedRecords:  metrics.Counter("rivven_kafka_fetched_records_total", "Records that Kafka's clients have fetched through this node."),
		reusedSequences: metrics.Counter("rivven_kafka_reused_sequences_total", "Batches that were stored although their idempotent producer had used their sequences for other records."),
		refusals:        map[reason]actors.Counter{},
		loggedAt:        map[reason]time.Time{},
	}
	for _, why := range []reason{tooManyConnections, tooLarge, malformed, unsupported, failedHandshake, notSignedIn, forbidden, idle, stalled, cutOff, afterPause, tooManyTails, notCreated, panicked} {
		m.refusals[why] = metrics.Counter("rivven_kafka_refusals_total", "Requests, batches and connections of Kafka's clients that were refused or ended.", "reason", string(why))
	}
	return m
}

// refused counts a refusal, and logs some. The fields must not contain what a client has chosen, such as its name.
func (m *meters) refused(why reason, fields ...zap.Field) {
	m.refusals[why].Add(1)
	m.mu.Lock()
	isDue := time.Since(m.loggedAt[why]) >= logInterval
	if isDue {
		m.loggedAt[why] = time.Now()
	}
	m.mu.Unlock()
	if isDue && why != idle {
		m.log.Warn("refused a client", append(fields, zap.String("reason", string(why)))...)
	}
}
