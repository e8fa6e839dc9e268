package kafkagroups

import (
	"context"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// stalledAfter is how long a group may commit nothing once its lag has grown. The app's consumers get as long.
	stalledAfter = 30 * time.Second
	// maxSamples covers ten minutes of reviews, and rateSamples one minute.
	maxSamples, rateSamples = 31, 4
	// trendsPerPage keeps an answer below 400 KiB.
	trendsPerPage = 1000
	// trendsTimeout is short, because the lags are of use without their trends.
	trendsTimeout = 500 * time.Millisecond
)

// trends is what the tracker's reviews have seen of each group. A new tracker begins without any.
type trends map[string]*trend

// trend follows the lag of one group.
//
// The time until a group counts as stalled runs from the first growth that it has left unanswered, and not from its
// last commit. Say that a topic is idle for an hour, and gets a record just before a review. Its group then lags, and
// hasn't committed for an hour, but nothing is wrong.
type trend struct {
	topics uint64 // a hash
	standing
	// grewAt is the time of the first review that has found a larger backlog and the same offsets, or zero.
	grewAt  time.Time
	samples []lagSample
}

type lagSample struct {
	atMs int64
	lag  uint64
}

func hashOfTopics(names []string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(strings.Join(names, " "))) // a hash never fails
	return h.Sum64()
}

// after returns the trends after a review. A group's trend starts over if its topics change, because its lag then jumps.
func (all trends) after(groups []client.KafkaGroup, standings map[string]standing, now time.Time) trends {
	next := make(trends, len(groups))
	for i := range groups {
		g := &groups[i]
		t := all[g.Name]
		if isMeasured := g.Problem == "" && g.Unknown == g.Uncommitted; isMeasured { // a part of the lag would look like a drop
			if topics := hashOfTopics(g.Topics); t == nil || t.topics != topics {
				t = &trend{topics: topics, standing: standings[g.Name]}
			}
			t.add(g.Lag, standings[g.Name], now)
		}
		if t != nil {
			next[g.Name] = t
		}
	}
	return next
}

func (t *trend) add(lag uint64, st standing, now time.Time) {
	switch {
	case st.progress != t.progress || st.backlog == 0:
		t.grewAt = time.Time{}
	case st.backlog > t.backlog && t.grewAt.IsZero():
		t.grewAt = now
	}
	t.standing = st
	if len(t.samples) == maxSamples {
		t.samples = slices.Delete(t.samples, 0, 1)
	}
	t.samples = append(t.samples, lagSample{now.UnixMilli(), lag})
}

// summary leaves out the samples.
func (t *trend) summary(group string) *groupspb.Trend {
	out := &groupspb.Trend{Group: group, Topics: t.topics, Progress: t.progress}
	first, last := t.samples[max(len(t.samples)-rateSamples, 0)], t.samples[len(t.samples)-1]
	if passed := time.Duration(last.atMs-first.atMs) * time.Millisecond; passed > 0 {
		out.LagPerSecond = (float64(last.lag) - float64(first.lag)) / passed.Seconds()
	}
	if !t.grewAt.IsZero() && time.UnixMilli(last.atMs).Sub(t.grewAt) >= stalledAfter {
		out.StalledSinceMs = t.grewAt.UnixMilli()
	}
	return out
}

func (all trends) answer(r *groupspb.ReadTrends) *groupspb.Answer {
	a := &groupspb.Answer{}
	if r.Group != "" {
		if t := all[r.Group]; t != nil {
			a.Trends = append(a.Trends, t.summary(r.Group))
			for _, s := range t.samples {
				a.Trends[0].Samples = append(a.Trends[0].Samples, &groupspb.LagSample{AtMs: s.atMs, Lag: s.lag})
			}
		}
		return a
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t := all[name].summary(name)
		if name < r.From || t.LagPerSecond == 0 && t.StalledSinceMs == 0 {
			continue
		}
		if len(a.Trends) == trendsPerPage {
			a.Next = name
			break
		}
		a.Trends = append(a.Trends, t)
	}
	return a
}

// askForTrends begins to read the trend of a group, or those of all groups, and returns a function that waits for them.
// There are none while the tracker is being replaced.
func (c *Client) askForTrends(ctx context.Context, group string) (await func() map[string]*groupspb.Trend) {
	wait := live.Ahead(c.system, func() (map[string]*groupspb.Trend, error) {
		all := map[string]*groupspb.Trend{}
		for from := ""; ; {
			call := &ringactor.Call{Message: &groupspb.ReadTrends{Group: group, From: from}, Timeout: trendsTimeout}
			a, err := c.call(ctx, c.tracker.PID(""), call)
			for _, t := range a.GetTrends() {
				all[t.Group] = t
			}
			from = a.GetNext()
			if from == "" {
				return all, err
			}
		}
	})
	return func() map[string]*groupspb.Trend {
		all, _ := wait() // the groups are shown without the trends that are missing
		return all
	}
}

// addTrends skips a trend that covers other topics than the group shows. It may be outdated, or tell of topics that the
// inspector must not see.
func (s *survey) addTrends(groups []client.KafkaGroup, all map[string]*groupspb.Trend) {
	for i := range groups {
		g := &groups[i]
		t := all[g.Name]
		if t == nil || g.Problem != "" || t.Topics != hashOfTopics(g.Topics) {
			continue
		}
		g.LagPerSecond = t.LagPerSecond
		if t.StalledSinceMs != 0 && t.Progress == s.standings[g.Name].progress { // a commit ends the mark at once
			g.StalledSince = time.UnixMilli(t.StalledSinceMs).UTC()
		}
		for _, sample := range t.Samples {
			g.History = append(g.History, client.KafkaLagSample{Time: time.UnixMilli(sample.AtMs).UTC(), Lag: sample.Lag})
		}
	}
}
