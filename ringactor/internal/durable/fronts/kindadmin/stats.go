package kindadmin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// gatherTimeout is for how long gather waits for a partition.
	gatherTimeout = 3 * time.Second
	hottest       = 10
)

// gather sends a read to all partitions, and returns their answers and the numbers of the partitions that gave none. It
// fails only if none answers.
func gather[T proto.Message](ctx context.Context, k *Kind, request proto.Message) (all []T, unanswered []uint32, _ error) {
	faults, _ := kindclient.Retry(ctx, &k.reach, func() (faults []error, _ error) { // each fault is reported below
		all, faults = askEach(k.reach.All(), func(index uint32) (T, error) {
			ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
			defer cancel()
			return kindclient.Read[T](ctx, k.reach, index, request)
		})
		if i := slices.IndexFunc(faults, kindclient.IsSplit); i >= 0 {
			return faults, faults[i]
		}
		return faults, nil
	})
	unanswered = []uint32{}
	for i, index := range k.reach.All() {
		if faults[i] != nil {
			unanswered = append(unanswered, index)
		}
	}
	if len(unanswered) == len(all) {
		return nil, nil, cmp.Or(faults...)
	}
	return all, unanswered, nil
}

// perSecond converts a partition's count to a rate. It assumes a span of at least a second, so that a new
// leader shows no wild rate.
func perSecond(count uint64, of interface{ GetSpanMs() int64 }) float64 {
	return float64(count) * 1000 / float64(max(of.GetSpanMs(), 1000))
}

// Stats sums the figures of the partitions that answer.
func (k Kind) Stats(ctx context.Context) (*inspection.KindStats, error) {
	all, unanswered, err := gather[*protocol.Stats](ctx, &k, &protocol.GetStats{})
	if err != nil {
		return nil, err
	}
	out := &inspection.KindStats{Pending: map[inspection.Place]uint64{}, Unanswered: unanswered, Paused: pausedOf(all)}
	var latencies [protocol.LatencyBuckets]float64
	for _, p := range all {
		out.Keys += p.GetKeys()
		out.Items += p.GetStoredItems()
		out.Bytes += p.GetBytes()
		for i, count := range p.GetPending()[:min(len(p.GetPending()), len(messages.PlaceNames))] {
			out.Pending[inspection.Place(messages.PlaceNames[i])] += count
		}
		for i, count := range p.GetLatencies()[:min(len(p.GetLatencies()), len(latencies))] {
			latencies[i] += perSecond(count, p)
		}
		out.PerSecond.Requests += perSecond(p.GetRequests(), p)
		out.PerSecond.FailedRequests += perSecond(p.GetFailedRequests(), p)
		out.PerSecond.Messages += perSecond(p.GetMessages(), p)
		out.PerSecond.Reminders += perSecond(p.GetReminders(), p)
		out.PerSecond.Activities += perSecond(p.GetActivities(), p)
	}
	out.Latency = inspection.KindLatency{P50: percentile(latencies[:], 0.5), P90: percentile(latencies[:], 0.9), P99: percentile(latencies[:], 0.99)}
	return out, nil
}

// percentile returns a percentile of a latency histogram in microseconds, or 0 if the histogram is empty.
func percentile(histogram []float64, share float64) int64 {
	var total, sum float64
	for _, weight := range histogram {
		total += weight
	}
	for bucket, weight := range histogram {
		if sum += weight; weight > 0 && sum >= share*total {
			return protocol.LatencyBound(bucket).Microseconds()
		}
	}
	return 0
}

// HotKeys returns the keys with the most turns per second, among the partitions that answer.
func (k Kind) HotKeys(ctx context.Context) (*inspection.HotKeys, error) {
	all, unanswered, err := gather[*protocol.Stats](ctx, &k, &protocol.GetStats{})
	if err != nil {
		return nil, err
	}
	out := &inspection.HotKeys{Keys: []inspection.HotKey{}, Unanswered: unanswered}
	for _, p := range all {
		for _, key := range p.GetHotKeys() {
			out.Keys = append(out.Keys, inspection.HotKey{Key: key.GetKey(), Partition: k.reach.Of(key.GetKey()), PerSecond: perSecond(key.GetTurns(), p)})
		}
	}
	slices.SortFunc(out.Keys, func(a, b inspection.HotKey) int {
		return cmp.Or(cmp.Compare(b.PerSecond, a.PerSecond), strings.Compare(a.Key, b.Key))
	})
	out.Keys = out.Keys[:min(len(out.Keys), hottest)]
	return out, nil
}
