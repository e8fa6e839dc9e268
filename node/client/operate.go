package client

import (
	"context"
	"net/url"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// PauseSet is the outcome of pausing or resuming.
// For its fields, see [inspection.PauseSet].
type PauseSet = inspection.PauseSet

// Pause stops the turns of all keys of the kind until [Durable.Resume]. Requests then fail without an
// effect, while messages, results, reminders and activities wait. Attempts that are running go on.
//
// After CodeUnknownOutcome only some partitions may be paused. It is safe to repeat.
func (d Durable) Pause(ctx context.Context) (*PauseSet, error) {
	return Invoke(ctx, d.client, Operations.Pause(), nil, wholeKind(), d.kind)
}

// Resume lifts the pause of the kind. Keys that were paused one by one stay so.
func (d Durable) Resume(ctx context.Context) (*PauseSet, error) {
	return Invoke(ctx, d.client, Operations.Resume(), nil, wholeKind(), d.kind)
}

// PauseKey is [Durable.Pause] for one key, which need not exist.
func (d Durable) PauseKey(ctx context.Context, key string) (*PauseSet, error) {
	return Invoke(ctx, d.client, Operations.Pause(), nil, url.Values{"key": {key}}, d.kind)
}

// ResumeKey lifts the pause of one key.
func (d Durable) ResumeKey(ctx context.Context, key string) (*PauseSet, error) {
	return Invoke(ctx, d.client, Operations.Resume(), nil, url.Values{"key": {key}}, d.kind)
}

func wholeKind() url.Values { return url.Values{"all": {"true"}} }

// Pause is the pause of a key or of its kind.
// For its fields, see [inspection.Pause].
type Pause = inspection.Pause

// Pauses is a page of the keys that are paused one by one, in the order of their bytes.
// For its fields, see [inspection.Pauses].
type Pauses = inspection.Pauses

// Pauses returns the paused keys after one: by default up to 100, and at most 1,000.
func (d Durable) Pauses(ctx context.Context, after string, limit int) (*Pauses, error) {
	return Invoke(ctx, d.client, Operations.ListPauses(), nil, url.Values{"after": {after}, "limit": {strconv.Itoa(limit)}}, d.kind)
}

// KindPaused says what is paused in a kind.
// For its fields, see [inspection.KindPaused].
type KindPaused = inspection.KindPaused

// PurgeOptions are the options of [Durable.Purge] and [Durable.PurgeKey].
type PurgeOptions struct {
	KeepReminders bool
	// Progress is called after each step with what has been removed so far. It may be nil.
	Progress func(Purged)
}

// Purged says what a purge has done.
// For its fields, see [inspection.Purged].
type Purged = inspection.Purged

// Purge removes the pending work of all keys of the kind for good, with the messages that are on their way
// to them. States, items and events stay. The keys are not told, but other keys that have called them get a
// Failure, and deferred requests are rejected, both with the reason "purged".
//
// The keys are paused meanwhile. After an error they stay so, until the purge is repeated or they are
// resumed. The result then says what was removed before the error. Without an error, the purge is complete
// only if the result lists nothing as Locked or Unreached.
func (d Durable) Purge(ctx context.Context, o PurgeOptions) (Purged, error) {
	return d.purge(ctx, wholeKind(), o)
}

// PurgeKey is [Durable.Purge] for one key.
func (d Durable) PurgeKey(ctx context.Context, key string, o PurgeOptions) (Purged, error) {
	return d.purge(ctx, url.Values{"key": {key}}, o)
}

func (d Durable) purge(ctx context.Context, query url.Values, o PurgeOptions) (Purged, error) {
	query.Set("keep_reminders", strconv.FormatBool(o.KeepReminders))
	total := Purged{Removed: map[Place]uint64{}, Unreached: []string{}}
	for {
		page, err := Invoke(ctx, d.client, Operations.Purge(), nil, query, d.kind)
		if query.Has("after") {
			err = afterEarlierPages(err)
		}
		if err != nil {
			return total, err
		}
		for place, count := range page.Removed {
			total.Removed[place] += count
		}
		total.Unreached, total.Paused = slices.Compact(append(total.Unreached, page.Unreached...)), page.Paused
		total.Locked = append(total.Locked, page.Locked...)
		if o.Progress != nil {
			o.Progress(total)
		}
		if page.Next == "" {
			return total, nil
		}
		query.Set("after", page.Next)
	}
}
