package kafka

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

// The node's memory budget for Kafka's clients is 256 MiB, in four pools. See DESIGN.md for why they can't deadlock.
const (
	requestsBudget = 64 << 20
	batchesBudget  = 64 << 20
	answersBudget  = 96 << 20
	aheadBudget    = 32 << 20
	// allowance is what one request and one answer of each connection may take outside the budget, so that a heartbeat
	// never waits for memory.
	allowance = 16 << 10
)

const (
	maxConnections = 4096
	// maxPipelined limits the Produce requests of a connection that wait for their answers.
	maxPipelined = 128

	// A Produce request is read batch by batch, so it can be as large as Kafka's clients make it by default.
	maxProduceBytes = 128 << 20
	maxRequestBytes = 2 << 20
	// maxStrangerBytes applies until a client has signed in.
	maxStrangerBytes = 8 << 10
	// maxElements limits the elements in all arrays of a request. elementCost is the memory that one of them takes,
	// together with its part of the answer.
	maxElements, elementCost = 1 << 16, 320
)

const (
	idleTimeout   = 10 * time.Minute
	signInTimeout = 10 * time.Second
	// While others wait for the memory that a connection holds, it has stallTimeout to send or take an eighth of a message.
	stallTimeout = time.Second
	// sweepInterval is the time between two checks of these timeouts.
	sweepInterval = 250 * time.Millisecond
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
	requests                        map[int16]actors.Counter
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
		requests:        map[int16]actors.Counter{},
		refusals:        map[reason]actors.Counter{},
		loggedAt:        map[reason]time.Time{},
	}
	for key, r := range routes {
		m.requests[key] = metrics.Counter("rivven_kafka_requests_total", "Requests of Kafka's clients.", "request", r.name)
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
