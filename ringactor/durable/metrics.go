package durable

import "github.com/hupe1980/rivven-cluster/actors"

// instruments are the metrics of all partitions of a kind on this node.
type instruments struct {
	requests, entries, restarts, redirects, busy, panics, reminders, remindersFailed actors.Counter

	expired actors.Counter
	blocked actors.Counter
}

func newInstruments(m actors.Metrics, kind string) instruments {
	counter := func(name, help string) actors.Counter { return m.Counter("rivven_durable_"+name, help, "kind", kind) }
	return instruments{
		requests:        counter("requests_total", "Requests that the leader answered."),
		entries:         counter("entries_total", "Entries that replicate the results of requests."),
		restarts:        counter("restarts_total", "Times that requests were evaluated again because an entry had no effect, or an unknown one."),
		redirects:       counter("redirects_total", "Times that a router was told to send its requests again."),
		busy:            counter("busy_total", "Requests that were refused because too many waited."),
		expired:         counter("expired_total", "Requests that were not handled because their time had run out."),
		blocked:         counter("blocked_total", "Calls of the handler that were reported because they did not return."),
		panics:          counter("panics_total", "Requests and reminders on which the handler panicked."),
		reminders:       counter("reminders_total", "Reminders that were delivered."),
		remindersFailed: counter("reminders_failed_total", "Reminders on which the handler failed."),
	}
}
