// Package meters has the metrics that several parts of the server share, and logs refusals at a limited rate.
package meters

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A Reason says why a connection was closed or a request refused. It is the label of a metric.
type Reason string

const (
	TooManyConnections Reason = "connections"
	TooLarge           Reason = "too_large"
	Malformed          Reason = "malformed"
	Unsupported        Reason = "unsupported"
	FailedHandshake    Reason = "handshake"
	NotSignedIn        Reason = "sign_in"
	Expired            Reason = "expired"
	Forbidden          Reason = "forbidden"
	Idle               Reason = "idle"
	Stalled            Reason = "stalled"
	CutOff             Reason = "cut_off"
	AfterPause         Reason = "paused"
	TooManyTails       Reason = "waiting_partitions"
	OverShare          Reason = "share"
	NotCreated         Reason = "not_created"
	Panicked           Reason = "panic"
)

// logInterval is the least time between two lines of the log with the same reason.
const logInterval = 10 * time.Second

// Meters tell operators what the clients do, and which limits they meet.
type Meters struct {
	log                             *zap.Logger
	Connections                     actors.Gauge
	ProducedRecords, FetchedRecords actors.Counter
	ReusedSequences                 actors.Counter
	refusals                        map[Reason]actors.Counter

	mu       sync.Mutex
	loggedAt map[Reason]time.Time
}

// New registers the counters for all reasons, so that they are exported before the first refusal.
func New(metrics actors.Metrics, log *zap.Logger) *Meters {
	m := &Meters{
		log:             log,
		Connections:     metrics.Gauge("rivven_kafka_connections", "Open connections of Kafka's clients."),
		ProducedRecords: metrics.Counter("rivven_kafka_produced_records_total", "Records that Kafka's clients have produced through this node."),
		FetchedRecords:  metrics.Counter("rivven_kafka_fetched_records_total", "Records that Kafka's clients have fetched through this node."),
		ReusedSequences: metrics.Counter("rivven_kafka_reused_sequences_total", "Batches that were stored although their idempotent producer had used their sequences for other records."),
		refusals:        map[Reason]actors.Counter{},
		loggedAt:        map[Reason]time.Time{},
	}
	for _, why := range []Reason{
		TooManyConnections, TooLarge, Malformed, Unsupported, FailedHandshake, NotSignedIn, Expired, Forbidden, Idle,
		Stalled, CutOff, AfterPause, TooManyTails, OverShare, NotCreated, Panicked,
	} {
		m.refusals[why] = metrics.Counter("rivven_kafka_refusals_total", "Requests, batches and connections of Kafka's clients that were refused or ended.", "reason", string(why))
	}
	return m
}

// Count is for a refusal that is logged elsewhere.
func (m *Meters) Count(why Reason) { m.refusals[why].Add(1) }

// Refused counts a refusal, and logs some. The fields must not contain what a client has chosen, such as its name.
func (m *Meters) Refused(why Reason, fields ...zap.Field) {
	m.refusals[why].Add(1)
	m.mu.Lock()
	isDue := time.Since(m.loggedAt[why]) >= logInterval
	if isDue {
		m.loggedAt[why] = time.Now()
	}
	m.mu.Unlock()
	if isDue && why != Idle && why != Expired { // clients come back after these by themselves
		m.log.Warn("refused a client", append(fields, zap.String("reason", string(why)))...)
	}
}
