package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// History is a page of the last turns of a key, the newest first.
// For its fields, see [inspection.History].
type History = inspection.History

// Turn is a turn that has changed something. A message or an answer above 4 KiB has only its type.
// For its fields, see [inspection.Turn].
type Turn = inspection.Turn

// Effect is something that a turn has asked for.
// For its fields, see [inspection.Effect].
type Effect = inspection.Effect

// HistoryOptions are the options of [Durable.History].
type HistoryOptions struct {
	Before uint64 // only turns with lower numbers; 0 begins with the newest
	Limit  int    // default 100
}

// History returns a page of the last turns of a key.
func (d Durable) History(ctx context.Context, key string, o HistoryOptions) (*History, error) {
	if key == "" {
		return nil, errNoKey()
	}
	query := url.Values{"before": {strconv.FormatUint(o.Before, 10)}, "limit": {strconv.Itoa(o.Limit)}}
	return Invoke(ctx, d.client, Operations.GetHistory(), nil, query, d.kind, key)
}
