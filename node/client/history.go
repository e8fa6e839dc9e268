package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/internal/status/inspectwire"
)

// History is a page of the last turns of a key, the newest first.
type History = inspectwire.History

// Turn is a turn that has changed something. A message or an answer above 4 KiB has only its type.
type Turn = inspectwire.Turn

// Effect is something that a turn has asked for.
type Effect = inspectwire.Effect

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
	return get[History](ctx, d.client, d.path+"/keys/"+segment(key)+"/history", query)
}
