package kindadmin

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// operators gives the URL parameter for each operator of a query. Conditions are read in this order.
var operators = [...]string{
	indexes.Equal: "equal", indexes.AtLeast: "at_least", indexes.Above: "above", indexes.AtMost: "at_most", indexes.Below: "below", indexes.StartsWith: "starts_with",
}

// bounds converts the conditions of an operator's query from text to the types that the index holds. An index declares
// no types, so bounds infers them from sample entries.
type bounds struct {
	querier kindclient.Querier
	index   kindclient.Query
	equal   []any // the values of the "equal" parameters that have been parsed so far
	// now is what "7d" counts back from. It must stay the same for all pages, so the cursor carries it if
	// a condition uses it.
	now     time.Time
	usesNow bool
}

func (q IndexQuery) newBounds(ctx context.Context, index kindclient.Query) (_ *bounds, cursor string) {
	b := &bounds{querier: q.k.reach.Querier(ctx), index: index, now: time.UnixMilli(q.k.reach.Now().UnixMilli())}
	cursor, since, _ := strings.Cut(q.parameters.Get("after"), ".")
	if ms, err := strconv.ParseInt(since, 10, 64); err == nil {
		b.now = time.UnixMilli(ms)
	}
	return b, cursor
}

func (b *bounds) cursor(next string) string {
	if next == "" || !b.usesNow {
		return next
	}
	return next + "." + strconv.FormatInt(b.now.UnixMilli(), 10)
}

func (b *bounds) span(parameters map[string][]string) (indexes.Span, error) {
	var conditions []indexes.Condition
	for operator, name := range operators {
		c := indexes.Condition{Operator: indexes.Operator(operator)} //nolint:gosec // an index of operators
		for i, text := range parameters[name] {
			value, err := b.read(c.Operator, i, text)
			if err != nil {
				return indexes.Span{}, err
			}
			if c.Values = append(c.Values, value); c.Operator == indexes.Equal {
				b.equal = c.Values
			}
		}
		if len(c.Values) > 0 {
			conditions = append(conditions, c)
		}
	}
	span, err := indexes.SpanOf(conditions)
	if err != nil {
		return span, invalid("%v", err)
	}
	return span, nil
}

// read converts one value of a condition from text to the type that the index holds. number is the
// value's place in the condition.
func (b *bounds) read(operator indexes.Operator, number int, text string) (any, error) {
	value, err := indexes.Parse(text)
	if operator == indexes.StartsWith {
		value = text
	} else if err != nil {
		return nil, invalid("%v", err)
	}
	if operator == indexes.Equal {
		number = 0
	}
	position, err := b.sample(value, number)
	if err != nil || position == "" {
		return value, err
	}
	held := indexes.HeldAt(position, len(b.equal)+number)
	if operator == indexes.StartsWith {
		err = held.CheckPrefix(text)
	} else {
		value, err = held.Convert(text, value, b.now)
	}
	if err != nil {
		return nil, invalid("%s is %.100q, but value %d of index %q %v", operators[operator], text, len(b.equal)+number+1, b.index.Index, err)
	}
	_, isTime := value.(time.Time)
	_, err = spelling.Duration(text)
	b.usesNow = b.usesNow || isTime && err == nil
	return value, nil
}

// sample returns the position (the encoded values and key) of an index entry that begins with b.equal, or "" if there
// is none. If the entries continue with different types, it prefers an entry with the same type as value.
func (b *bounds) sample(value any, number int) (string, error) {
	for _, span := range indexes.SpansToSample(b.equal, value, number == 0) {
		q := b.index
		q.Span, q.Descending = span, true // from the end, because nil values sort first and reveal no type
		hits, _, err := b.querier.Page(q, protocol.QueryIndex_WANT_STATES, 1, 1)
		if err != nil {
			return "", err
		}
		if len(hits) > 0 {
			return string(hits[0].GetPosition()), nil
		}
	}
	return "", nil
}
