package indexes

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// An encoded tuple is its values one after the other. Each begins with a tag for its type, and none is a prefix of
// another, so the encodings sort as the tuples do. All of this is a stored format.
const (
	endOfTuple = "\x00"
	tagNil     = 1
	tagBool    = 2 // followed by 0 or 1
	// tagNumber is followed by the nearest float64, and by an integer's difference from that float. So all types of
	// numbers have one order, and the untyped constant in a query finds a field of any of them.
	tagNumber = 3
	tagText   = 4 // followed by the string, as table.Key.Text encodes it
	tagTime   = 5 // followed by the Unix seconds and the nanoseconds
	aboveTags = "\xff"
)

// sizes gives the encoded length, including the tag, for each type whose length is fixed.
var sizes = [...]int{tagNil: 1, tagBool: 2, tagNumber: 11, tagTime: 13}

// Encode returns the encoding of a tuple.
func Encode(tuple []any) ([]byte, error) {
	k := make(table.Key, 0, 48)
	for _, value := range tuple {
		var ok bool
		if k, ok = appendValue(k, value); !ok {
			return nil, fmt.Errorf("a %T can't be in an index: want a string, bytes, a number, a bool, a time or nil; "+
				"convert a decimal to a whole number of its smallest unit, such as cents, because its text would sort 10 before 9", value)
		}
	}
	return k, nil
}

func appendValue(k table.Key, value any) (_ table.Key, ok bool) {
	v := reflect.ValueOf(value)
	if !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return k.Byte(tagNil), true
	}
	switch x := value.(type) {
	case time.Time:
		nanos := x.Nanosecond()
		return append(k.Byte(tagTime).Int(x.Unix()), byte(nanos>>24), byte(nanos>>16), byte(nanos>>8), byte(nanos)), true //nolint:gosec // its bytes
	case interface{ AsTime() time.Time }:
		return appendValue(k, x.AsTime())
	case interface{ AsDuration() time.Duration }:
		return appendValue(k, x.AsDuration())
	}
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return k.Byte(tagText).Text(v.String()), true
	case v.CanInt() && v.Int() < 0:
		return appendInteger(k, -1, -uint64(v.Int())), true //nolint:gosec // its magnitude
	case v.CanInt():
		return appendInteger(k, 1, uint64(v.Int())), true //nolint:gosec // not negative
	case v.CanUint():
		return appendInteger(k, 1, v.Uint()), true
	case kind == reflect.Float32: // via its shortest decimal, so that a query for 0.1 finds float32(0.1)
		f, _ := strconv.ParseFloat(strconv.FormatFloat(v.Float(), 'g', -1, 32), 64)
		return appendNumber(k, f, 0), true
	case kind == reflect.Float64:
		return appendNumber(k, v.Float(), 0), true
	case kind == reflect.Bool && v.Bool():
		return append(k, tagBool, 1), true
	case kind == reflect.Bool:
		return append(k, tagBool, 0), true
	case kind == reflect.Pointer && v.Elem().Kind() != reflect.Pointer && v.Elem().Kind() != reflect.Interface:
		return appendValue(k, v.Elem().Interface())
	case (kind == reflect.Slice || kind == reflect.Array) && v.Type().Elem() == reflect.TypeFor[byte]():
		text := make([]byte, v.Len())
		reflect.Copy(reflect.ValueOf(text), v)
		return k.Byte(tagText).Text(string(text)), true
	case kind == reflect.Struct && isNullable(v.Type()) && v.Field(1).Bool():
		return appendValue(k, v.Field(0).Interface())
	case kind == reflect.Struct && isNullable(v.Type()):
		return k.Byte(tagNil), true
	}
	return k, false
}

// isNullable reports whether a struct is like sql.NullTime.
func isNullable(t reflect.Type) bool {
	return t.NumField() == 2 && t.Field(0).IsExported() && t.Field(1).Name == "Valid" && t.Field(1).Type.Kind() == reflect.Bool
}

func appendInteger(k table.Key, sign int64, magnitude uint64) table.Key {
	nearest, rest := float64(magnitude), magnitude // if nearest is 2^64, rest already is the difference modulo 2^64
	if nearest < 1<<64 {
		rest -= uint64(nearest)
	}
	return appendNumber(k, float64(sign)*nearest, sign*int64(rest)) //nolint:gosec // it wraps to at most 1,024 either way
}

func appendNumber(k table.Key, f float64, rest int64) table.Key {
	bits := math.Float64bits(f) | 1<<63
	switch {
	case math.IsNaN(f): // NaN sorts before all other numbers, as in package cmp
		bits = 0
	case f < 0:
		bits = ^bits
	}
	rest += 1 << 15
	return append(k.Byte(tagNumber).Uint(bits), byte(rest>>8), byte(rest)) //nolint:gosec // its bytes
}

// cut takes the first value off a position. The value is empty at the end of the tuple, and where the
// position is malformed.
func cut(position string) (value, rest string) {
	size := 0
	switch {
	case position == "" || int(position[0]) >= len(sizes):
	case position[0] == tagText:
		if end := strings.Index(position, "\x00\x01"); end >= 0 { // any other zero is followed by 0xff
			size = end + 2
		}
	case len(position) >= sizes[position[0]]:
		size = sizes[position[0]]
	}
	return position[:size], position[size:]
}

// KeyAt returns the key whose entry is at a position of an index.
func KeyAt(position string) string {
	for value := "."; value != ""; {
		value, position = cut(position)
	}
	return strings.TrimPrefix(position, endOfTuple)
}
