package kindclient

import (
	"bytes"
	"encoding/base64"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A query's cursor consists of a format byte, the hash of the query, and a position in the index. It names no
// partition, so it stays valid across splits, restores and rebuilds. Apps store cursors, so this is a stored format.
const (
	cursorFormat = 1
	cursorHead   = 9
)

func (q Query) head() []byte {
	direction := byte(0)
	if q.Descending {
		direction = 1
	}
	described := table.Prefix(q.Kind).Text(q.Index).Uint(uint64(q.Version)).Text(q.Span.From).Text(q.Span.To).Byte(direction)
	if q.StateVersion > 1 { // migrating the states may move all entries, so older cursors must not match
		described = described.Uint(uint64(q.StateVersion))
	}
	return table.Key{cursorFormat}.Uint(keymap.Hash(described.String()))
}

// Cursor returns the text with which a query continues after a position, or "" for an empty position.
func (q Query) Cursor(position []byte) string {
	if len(position) == 0 {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(append(q.head(), position...))
}

// Continue returns what is left of the query after one of its cursors, which may be empty.
func (q Query) Continue(cursor string) (Query, error) {
	if cursor == "" {
		return q, nil
	}
	const maxLength = 2 * (cursorHead + indexes.MaxTuple + protocol.MaxKey)
	decoded, err := base64.RawURLEncoding.DecodeString(cursor[:min(len(cursor), maxLength)])
	switch {
	case err != nil || len(cursor) > maxLength || len(decoded) <= cursorHead || decoded[0] != cursorFormat:
		return q, protocol.Invalid("%.50q is no cursor of a query", cursor)
	case !bytes.HasPrefix(decoded, q.head()) || !q.Span.Contains(string(decoded[cursorHead:])):
		return q, protocol.Invalid("the cursor is of another query: it needs the same index, version, conditions and direction as the page before")
	}
	return q.After(decoded[cursorHead:]), nil
}
