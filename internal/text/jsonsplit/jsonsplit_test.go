package jsonsplit_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
)

func ExampleMembers() {
	for name, value := range jsonsplit.Members([]byte(`{"key": "a", "state": {"n": [1, 2]}}`)) {
		fmt.Printf("%s is %s\n", name, value)
	}
	// Output:
	// "key" is "a"
	// "state" is {"n": [1, 2]}
}

const sample = ` { "a" : [ 1, -0.5e+3, 0, 10E2, true, false, null, [], {} ] ,"\u00e9\n":"a long text with \"quotes\", é and \\ in it"} `

func FuzzAgreesWithPackageJSON(f *testing.F) {
	for _, text := range []string{"", sample, `[1, "a" , {"b":2}]`, "01", "-", "1.", "1e", `"\u12"`, "{}\x00", "[1,]", `{"a":1,}`} {
		f.Add([]byte(text))
	}
	f.Fuzz(compare)
}

func TestAgreesWithPackageJSONOnEveryChangedByte(t *testing.T) {
	for at := range len(sample) {
		compare(t, []byte(sample[:at]))
		for c := range 256 {
			text := []byte(sample)
			text[at] = byte(c)
			compare(t, text)
		}
	}
	for _, depth := range []int{10000, 10001} {
		compare(t, []byte(strings.Repeat("[", depth)+strings.Repeat("]", depth)))
	}
}

func compare(t *testing.T, text []byte) {
	var got, want []string
	for name, value := range jsonsplit.Members(text) {
		var decoded string
		if err := json.Unmarshal(name, &decoded); err != nil {
			t.Fatalf("%q has the name %q: %v", text, name, err)
		}
		got = append(got, decoded, string(value))
	}
	for value := range jsonsplit.Elements(text) {
		got = append(got, string(value))
	}
	if !json.Valid(text) {
		return
	}
	d := json.NewDecoder(bytes.NewReader(text))
	first, _ := d.Token()
	for _, nested := first.(json.Delim); nested && d.More(); {
		if first == json.Delim('{') {
			name, _ := d.Token()
			want = append(want, name.(string))
		}
		var value json.RawMessage
		_ = d.Decode(&value) // it is valid
		want = append(want, string(value))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%q has the parts %q, want %q", text, got, want)
	}
}
