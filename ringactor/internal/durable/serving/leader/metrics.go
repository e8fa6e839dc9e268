package leader

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// pauseBounds are the histogram buckets for the pauses that splits cause, in seconds.
var pauseBounds = []float64{0.025, 0.1, 0.25, 1, 5}

// pendingPlaces is the number of gauges of pending work: one for each place, and one each for deferred requests,
// awaited work, pauses, history, index entries, index marks, locks and erasures.
const pendingPlaces = len(messages.Places) + 8

// instruments are the metrics of all partitions of a kind on this node.
type instruments struct {
	requests, entries, patches, restarts, redirects, busy, panics, reminders, remindersFailed actors.Counter

	expired    actors.Counter
	blocked    actors.Counter
	leftBehind actors.Gauge // shared by all kinds
	fetches    actors.Counter

	itemWrites   actors.Counter
	linesDropped actors.Counter
	keysErased   actors.Counter
	reusedIDs    actors.Counter

	indexQueries, keysIndexed, keysExpired actors.Counter
	committed, aborted                     actors.Counter

	splitAttempts actors.Counter
	splitBytes    actors.Counter
	splitPauses   actors.Histogram

	sent       actors.Counter
	messages   outcomes
	activities outcomes
	events     actors.Counter
	pending    [pendingPlaces]actors.Gauge

	runs *runReporter // nil unless the kind is a workflow
}

func newInstruments(m actors.Metrics, kind string) instruments {
	counter := func(name, help string) actors.Counter { return m.Counter("rivven_durable_"+name, help, "kind", kind) }
	messages := func(outcome string) actors.Counter {
		return m.Counter("rivven_durable_messages_total", "Turns for messages of keys and results of activities.", "kind", kind, "outcome", outcome)
	}
	activities := func(outcome string) actors.Counter {
		return m.Counter("rivven_durable_activities_total", "Attempts of activities that have ended.", "kind", kind, "outcome", outcome)
	}
	pending := func(place string) actors.Gauge {
		return m.Gauge("rivven_durable_pending", "Open messages, activities, deferred replies and calls, and dead letters, in the partitions that this node leads.", "kind", kind, "place", place)
	}
	transactions := func(outcome string) actors.Counter {
		return m.Counter("rivven_durable_transactions_total", "Transactions, and turns that change unique values, by the kind of their first key.", "kind", kind, "outcome", outcome)
	}
	return instruments{
		committed:  transactions("committed"),
		aborted:    transactions("aborted"),
		sent:       counter("messages_sent_total", "Messages of keys that their receiver has confirmed."),
		messages:   newOutcomes(messages),
		activities: newOutcomes(activities),
		events:     counter("events_total", "Events that were published."),
		pending: [...]actors.Gauge{
			pending("outbox"), pending("inbox"), pending("activities"), pending("dead_letters"), pending("replies"), pending("awaited"),
			m.Gauge("rivven_durable_pauses", "Paused keys, and partitions that are paused with their whole kind, among those that this node leads.", "kind", kind),
			m.Gauge("rivven_durable_history_turns", "Turns that the history keeps, in the partitions that this node leads.", "kind", kind),
			m.Gauge("rivven_durable_index_entries", "Entries of all indexes, in the partitions that this node leads.", "kind", kind),
			m.Gauge("rivven_durable_index_marks", "Keys that an index has to catch up with or fails on, in the partitions that this node leads.", "kind", kind),
			m.Gauge("rivven_durable_locked_keys", "Keys that wait for the decision of a transaction, in the partitions that this node leads.", "kind", kind),
			m.Gauge("rivven_durable_erasures", "Erasures that are under way in the partitions that this node leads.", "kind", kind),
		},

		requests:        counter("requests_total", "Requests that the leader answered."),
		entries:         counter("entries_total", "Entries that replicate the results of requests."),
		patches:         counter("patches_total", "Large states that were replicated as their changes."),
		restarts:        counter("restarts_total", "Times that requests were evaluated again because an entry had no effect, or an unknown one."),
		reusedIDs:       counter("reused_ids_total", "Requests whose id the key has had with another input."),
		linesDropped:    counter("log_lines_dropped_total", "Lines that handlers logged beyond the limit of a turn."),
		redirects:       counter("redirects_total", "Times that a router was told to send its requests again."),
		busy:            counter("busy_total", "Requests that were refused because too many waited, or for too long."),
		expired:         counter("expired_total", "Requests that were not handled because their time had run out."),
		blocked:         counter("blocked_total", "Calls of the handler that were reported because they did not return."),
		leftBehind:      m.Gauge("rivven_durable_handlers_left_behind", "Calls of handlers that their partitions no longer wait for, and that have not returned."),
		fetches:         counter("fetches_total", "Times that a key waited until its state was read from the disk."),
		itemWrites:      counter("item_writes_total", "Items that were put or deleted one by one."),
		indexQueries:    counter("index_queries_total", "Pages of indexes that were asked for."),
		keysIndexed:     counter("keys_indexed_total", "Keys that were indexed in the background: to fill or rebuild an index, or to catch up."),
		keysExpired:     counter("keys_expired_total", "Keys that were deleted because they had not changed for the kind's time."),
		keysErased:      counter("keys_erased_total", "Keys that were erased."),
		splitAttempts:   counter("split_attempts_total", "Times that a partition has begun to copy half of its keys to a new one."),
		splitBytes:      counter("split_bytes_total", "Bytes that partitions have copied to new ones."),
		splitPauses:     m.Histogram("rivven_durable_split_pause_seconds", "Times for which a split has kept the requests of a partition waiting.", pauseBounds, "kind", kind),
		panics:          counter("panics_total", "Requests and reminders on which the handler panicked."),
		reminders:       counter("reminders_total", "Reminders that were delivered."),
		remindersFailed: counter("reminders_failed_total", "Reminders on which the handler failed."),
	}
}

// outcomes counts turns or attempts by their result. A refusal is final, while a failure is retried.
type outcomes struct{ ok, refused, failed actors.Counter }

func newOutcomes(counter func(outcome string) actors.Counter) outcomes {
	return outcomes{ok: counter("ok"), refused: counter("refused"), failed: counter("failed")}
}

func (o *outcomes) count(failed *partition.Failed, final bool) {
	switch {
	case failed == nil:
		o.ok.Add(1)
	case final:
		o.refused.Add(1)
	default:
		o.failed.Add(1)
	}
}

func outcomeName(failed *partition.Failed, final bool) string {
	switch {
	case failed == nil:
		return "ok"
	case final:
		return "refused"
	}
	return "failed"
}

func (m *instruments) countDerived(d turn.Derived) {
	if d != (turn.Derived{}) {
		m.indexQueries.Add(d.Queries)
		m.keysIndexed.Add(d.Refreshed)
		m.keysExpired.Add(d.Expired)
	}
}
