package strictjson

import (
	"encoding/json"
	"strings"
	"testing"
)

type sample struct {
	A, B string
	N    uint64
	List []sample
}

func TestWhatIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		`{"a":"x","list":[{"a":"y"},{"a":"{:"}],"b":"z"}`: "",
		`{"list":[{"a":"x","A":"y"}]}`:                    `text has the field "a" twice`,
		`{"a":"x","list":[{"b":""}],"a":"y"}`:             `text has the field "a" twice`,
		`{"list":[{"c":1}]}`:                              `unknown field "c"`,
		`{"a":"\ud83d"}`:                                  "half of a surrogate pair",
		`{"n":"1"}`:                                       "the field n can't be a string",
		`{"n":-1}`:                                        "the field n can't be the number -1",
		"{\n\"n\":1,\n}":                                  "line 3",
		"":                                                "line 1",
		"{\"a\":\"\xff\"}":                                "not UTF-8",
	} {
		err := Decode("text", []byte(text), new(sample))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func FuzzEncodedJSONIsLossless(f *testing.F) {
	f.Add(`{"a":"\ud83d\ude00\\","list":[{"a":":"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		if json.Valid([]byte(text)) {
			_ = checkLossless("text", []byte(text))
		}
		_ = Decode("text", []byte(text), new(sample))
		b, _ := json.Marshal(sample{A: text, B: text, List: []sample{{A: text}}})
		if err := Decode("text", b, new(sample)); err != nil {
			t.Errorf("%s: %v", b, err)
		}
	})
}
