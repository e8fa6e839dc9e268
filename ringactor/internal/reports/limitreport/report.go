// Package limitreport tells operators about messages that exceed a limit of ordinary actors. The router of the sender and the server of the
// actor both use it, because they count in one metric.
package limitreport

import "github.com/hupe1980/rivven-cluster/actors"

// Counter returns the counter of a kind's messages that have exceeded a limit.
func Counter(m actors.Metrics, kind, limit string) actors.Counter {
	return m.Counter("rivven_ordinary_refused_total",
		"Messages to ordinary actors that were refused at a limit, by kind and limit.",
		"kind", kind, "limit", limit)
}
