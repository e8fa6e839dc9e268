package indexes_test

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
)

func encode(t interface{ Fatal(...any) }, tuple ...any) string {
	encoded, err := indexes.Encode(tuple)
	if err != nil {
		t.Fatal(err)
	}
	return string(encoded)
}

func position(t interface{ Fatal(...any) }, key string, tuple ...any) string {
	return encode(t, tuple...) + "\x00" + key
}

// rank orders the types, and exact returns a number without rounding.
func rank(v any) int {
	switch v.(type) {
	case nil:
		return 0
	case bool:
		return 1
	case string:
		return 3
	case time.Time:
		return 4
	}
	return 2
}

func exact(v any) *big.Float {
	f := new(big.Float).SetPrec(200)
	switch n := v.(type) {
	case int64:
		return f.SetInt64(n)
	case uint64:
		return f.SetUint64(n)
	}
	return f.SetFloat64(v.(float64))
}

func compare(a, b any) int {
	if rank(a) != rank(b) || a == nil {
		return cmp.Compare(rank(a), rank(b))
	}
	switch x := a.(type) {
	case bool:
		return strings.Compare(fmt.Sprint(a), fmt.Sprint(b))
	case string:
		return strings.Compare(x, b.(string))
	case time.Time:
		return x.Compare(b.(time.Time))
	}
	return exact(a).Cmp(exact(b))
}

var (
	texts  = rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, '1', 'a', '"', 0xff}), 0, 3), func(b []byte) string { return string(b) })
	values = rapid.OneOf(
		rapid.SampledFrom([]any{nil, true, false, int64(0), math.Copysign(0, -1), 1.0, uint64(1), float64(1 << 63), float64(1 << 64), math.Inf(1), math.Inf(-1), "true", "null"}),
		rapid.Int64().AsAny(), rapid.Uint64().AsAny(), rapid.Float64().AsAny(), texts.AsAny(),
		rapid.Int64Range(math.MaxInt64-2000, math.MaxInt64).AsAny(), rapid.Int64Range(math.MinInt64, math.MinInt64+2000).AsAny(), rapid.Uint64Min(math.MaxUint64-4000).AsAny(),
		rapid.Map(rapid.Int64(), func(ns int64) any { return time.Unix(0, ns) }),
	)
	tuples = rapid.SliceOfN(values, 1, 3)
)

func TestEncodingsHaveTheOrderOfTheirTuples(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.SliceOfN(tuples, 2, 30).Draw(t, "tuples")
		for _, a := range all {
			for _, b := range all {
				if got, want := strings.Compare(position(t, "k", a...), position(t, "k", b...)), slices.CompareFunc(a, b, compare); got != want {
					t.Fatalf("%v and %v compare as %d, want %d", a, b, got, want)
				}
			}
		}
	})
}

func TestAPositionTellsItsKeyAndItsValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tuple, key := tuples.Draw(t, "tuple"), texts.Draw(t, "key")
		at := position(t, key, tuple...)
		var parsed []any
		for _, text := range indexes.TextsAt(at) {
			value, err := indexes.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			parsed = append(parsed, value)
		}
		if indexes.KeyAt(at) != key || position(t, key, parsed...) != at {
			t.Fatalf("the position has key %q and %q", indexes.KeyAt(at), indexes.TextsAt(at))
		}
	})
}

func TestASpanHasTheEntriesThatMeetItsConditions(t *testing.T) {
	few := rapid.OneOf(rapid.SampledFrom([]any{nil, int64(1), 1.5, uint64(2)}), texts.AsAny())
	rapid.Check(t, func(t *rapid.T) {
		equal, bound := rapid.SliceOfN(few, 0, 1).Draw(t, "equal"), few.Draw(t, "bound")
		operator := indexes.Operator(rapid.IntRange(0, int(indexes.StartsWith)).Draw(t, "operator"))
		if operator == indexes.StartsWith {
			bound = texts.Draw(t, "prefix")
		}
		conditions := []indexes.Condition{{Operator: operator, Values: []any{bound}}}
		if len(equal) > 0 {
			conditions = slices.Insert(conditions, 0, indexes.Condition{Values: equal})
		}
		span, err := indexes.SpanOf(conditions)
		if err != nil {
			t.Fatal(err)
		}
		for _, tuple := range rapid.SliceOfN(rapid.SliceOfN(few, 1, 3), 50, 50).Draw(t, "entries") {
			n := len(equal)
			want := len(tuple) > n && slices.CompareFunc(tuple[:n], equal, compare) == 0 && rank(tuple[n]) == rank(bound)
			if want {
				order := compare(tuple[n], bound)
				want = []bool{order == 0, order >= 0, order > 0, order <= 0, order < 0, strings.HasPrefix(fmt.Sprint(tuple[n]), fmt.Sprint(bound))}[operator]
			}
			if span.Contains(position(t, "\xf4\x8f\xbf\xbf", tuple...)) != want {
				t.Fatalf("%q is in the span: want %v", tuple, want)
			}
		}
	})
}

func TestOtherTypesAreLikeThePlainOnes(t *testing.T) {
	type colour string
	now := time.Unix(1e9, 5)
	for _, pair := range [][2]any{
		{colour("red"), "red"}, {[]byte("ab"), "ab"}, {[2]byte{'a', 'b'}, "ab"}, {new(int8(7)), 7.0}, {(*int)(nil), nil}, {float32(0.1), 0.1},
		{timestamppb.New(now), now}, {&now, now.UTC()}, {(*timestamppb.Timestamp)(nil), nil}, {durationpb.New(time.Second), time.Second}, {time.March, 3},
	} {
		if encode(t, pair[0]) != encode(t, pair[1]) {
			t.Errorf("%#v is not like %#v", pair[0], pair[1])
		}
	}
	if encode(t, math.NaN()) >= encode(t, math.Inf(-1)) {
		t.Error("NaN is not the lowest number")
	}
	for _, value := range []any{[]string{"a"}, struct{}{}, map[string]int{}, 1i, new(new(1))} {
		if _, err := indexes.Encode([]any{value}); err == nil {
			t.Errorf("a %T is encoded", value)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"ann", "007", "-1.5e3", "NaN", `"1"`, `"\xff`, "2026-01-02T03:04:05.6+01:00", "18446744073709551615", "1e999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		indexes.KeyAt(text)
		value, err := indexes.Parse(text)
		if at, isTime := value.(time.Time); err != nil || isTime && (at.Year() == 0 || at.Year() == 9999) { // in UTC it may have no such year
			return
		}
		shown := indexes.TextsAt(encode(t, value))[0]
		if again, err := indexes.Parse(shown); err != nil || encode(t, again) != encode(t, value) {
			t.Errorf("%q is shown as %q, which is %v: %v", text, shown, again, err)
		}
	})
}

// The bytes are golden data of feature level 5.
func TestTheSourceOfAnIndexKeepsItsFormat(t *testing.T) {
	var catalog indexes.Catalog
	err := catalog.UnmarshalVT([]byte("\x0a\x0f\x08\x01\x12\x01a\x18\x01\x20\x01\x2a\x00\x40\x02\x48\x01"))
	if !catalog.Find("a", 1, 2).GetChecking() || catalog.Find("a", 1, 1) != nil {
		t.Errorf("the catalog reads as %v: %v", &catalog, err)
	}
}
