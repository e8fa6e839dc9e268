package coordwire

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

func parse(text string) (coord.Txn, error) {
	var t Txn
	if err := json.Unmarshal([]byte(text), &t); err != nil {
		return coord.Txn{}, err
	}
	return t.Decode()
}

const everything = `{"if":[{"key":"a","revision":0},{"key":"b","value":""},{"key":"c","exists":true},{"key":"d","exists":false},{"lock":"e","token":7}],
	"then":[{"put":"f","value_base64":"/w==","lease":3},{"delete":"g"},{"delete_prefix":"h/"}]}`

func TestDecodeTxn(t *testing.T) {
	want := coord.Txn{
		If: []coord.Condition{
			{Type: coordapi.IfRevision, Key: "a"}, {Type: coordapi.IfValue, Key: "b", Value: []byte{}}, {Type: coordapi.IfExists, Key: "c"},
			{Type: coordapi.IfRevision, Key: "d"}, {Type: coordapi.IfHeld, Key: "e", Token: 7},
		},
		Then: []coord.Op{
			{Type: coordapi.OpPut, Key: "f", Value: []byte{0xff}, Lease: 3}, {Type: coordapi.OpDelete, Key: "g"}, {Type: coordapi.OpDeletePrefix, Key: "h/"},
		},
	}
	if got, err := parse(everything); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for text, want := range map[string]string{
		`{"if":[{"key":"a"}]}`:                                "if[0]",
		`{"if":[null]}`:                                       "if[0]",
		`{"if":[{"key":"a","revision":null}]}`:                "if[0]",
		`{"if":[{"key":"a","revision":1,"value":"x"}]}`:       "if[0]",
		`{"if":[{"key":"a","token":1}]}`:                      "if[0]",
		`{"if":[{"lock":"a","revision":1}]}`:                  "if[0]",
		`{"then":[{"delete":"a"},{"put":"a"}]}`:               `then[1]: want exactly one of "value"`,
		`{"then":[{"put":"a","value":"","delete":"b"}]}`:      `exactly one of "put"`,
		`{"then":[{"delete":"a","lease":1}]}`:                 `only "put"`,
		`{"then":[{"put":"a","value":"","lease":0}]}`:         "id 0",
		`{"then":[{"put":"a","value":"","value_base64":""}]}`: "exactly one",
	} {
		if _, err := parse(text); !errors.Is(err, coordapi.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	if _, err := EncodeTxn(coord.Txn{Then: []coord.Op{{Type: coordapi.OpDelete, Key: "\xff"}}}); !errors.Is(err, coordapi.ErrInvalid) {
		t.Errorf("a key that JSON would change: %v", err)
	}
}

func FuzzTxnSurvivesEncoding(f *testing.F) {
	f.Add(everything)
	f.Fuzz(func(t *testing.T, text string) {
		want, err := parse(text)
		if err != nil {
			return
		}
		encoded, err := EncodeTxn(want)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := json.Marshal(encoded)
		if got, err := parse(string(b)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %+v, %v", b, got, err)
		}
	})
}
