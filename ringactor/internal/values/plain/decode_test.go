package plain

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// checkDecoder compares the decoder with package json, and reports whether the exact decoder reads the text.
func checkDecoder(t *testing.T, s *shape, text []byte) (isRead bool) {
	t.Helper()
	for _, exact := range []bool{false, true} {
		got, input := reflect.New(s.t).Elem(), bytes.Clone(text)
		isRead = decodeOwn(s, input, got, exact)
		if !bytes.Equal(input, text) || !isRead && !got.IsZero() {
			t.Fatalf("%s has become %s, or has left %+v behind", text, input, got)
		}
		if !isRead {
			continue
		}
		clear(input)
		if want := decodeAny(t, s.t, text); !reflect.DeepEqual(got.Interface(), want.Interface()) {
			t.Fatalf("%s is read as\n%+v, and by package json as\n%+v", text, got, want)
		}
		if exact {
			if _, again := encodeAny(t, got, encoder{}); !bytes.Equal(again, text) {
				t.Fatalf("%s passes for exact, but is written as\n%s", text, again)
			}
		}
	}
	return isRead
}

var splinters = strings.Split(`| |0|1|9|-|+|.0|e1|E|,|:|"|\|\/|\u0041|\u000a|\u001F|\t|[|]|{|}|[]|{}|null|false|=|A|f|`+"\n|\xff|\x00", "|")

func TestTheDecoderAgreesWithPackageJSON(t *testing.T) {
	leaves, keys := specialTypes()
	for seed := range await.Scale[uint64](20, 500) {
		r := rand.New(rand.NewPCG(seed, 1))
		v := reflect.New(drawType(r, leaves, keys, -1)).Elem()
		fill(r, v, false)
		s, text := encodeAny(t, v, encoder{})
		if !checkDecoder(t, s, text) {
			t.Fatalf("seed %d: the decoder gives up on the encoder's own %s", seed, text)
		}
		_, complete := encodeAny(t, v, encoder{complete: true})
		checkDecoder(t, s, complete)
		for range 100 {
			at := r.IntN(len(text))
			checkDecoder(t, s, slices.Concat(text[:at], []byte(pick(r, splinters...)), text[min(at+r.IntN(3), len(text)):]))
		}
	}
}

type (
	timePointer *time.Time
	oddities    struct {
		everything
		Addrs   map[netip.Addr]uint8
		Any     []any
		Encoded Encoded
		Named   timePointer
		Number  json.Number
		Quoted  *string `json:",string"`
		Raw     json.RawMessage
		Signed  []int64
		Unnamed struct{ time.Time }
	}
)

func FuzzDecoder(f *testing.F) {
	for _, text := range []string{
		`{"At":"2026-01-02T03:04:05.6+01:00","ByID":{"-1":[true,false]},"ByName":{"a":null,"b":{"Count":-128}},"Bytes":"/w==","Huge":7,"Large":1e+21,"Next":{},"Text":"é\"\n\u0001"}`,
		`{"Addrs":{"::1":255},"Any":[null,-0,"",{"a":[]}],"Encoded":[1, "]"],"Number":1.0,"Quoted":"\"a\"","Raw":{"a":1},"Signed":[-9223372036854775808]}`,
		`{"Addrs":{"::01":1}}`, `{"At":"2026-01-02T03:04:05.60+00:00"}`, `{"At":null}`, `{"ByID":{"1":[true]}}`, `{"ByID":{"1":null}}`, `{"ByName":{"a":{},"a":null}}`,
		`{"Bytes":"/x=="}`, `{"ID":0}`, `{"ID":18446744073709551617}`, `{"ID":1,"ID":2}`, `{"Large":Inf}`, `{"Large":0x1p1}`, `{"Small":1e+39}`, `{"Raw":[1, 2]}`, `{"Raw":null}`,
		`{"Signed":[9223372036854775808]}`, `{"Signed":[-0]}`, `{"Named":"2026-01-02T03:04:05Z"}`, `{"Unnamed":"2026-01-02T03:04:05Z"}`, `{}{}`, `null`,
		strings.Repeat(`{"Next":`, maxDepth/2) + "{}" + strings.Repeat("}", maxDepth/2),
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) { checkDecoder(t, For[oddities]().shape, text) })
}
