package kindadmin

import (
	"bytes"
	"encoding/json"
	"runtime"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// everyField is a line as exports have it. It must always be read.
const everyField = `{"key":"o-1","state":{"type":"shop.Order","value":{"sku":"<a>"}},"reminders":[` +
	`{"name":"n","due":"2030-01-31T09:00:00.001Z","relative":true,"every_ms":1000,"message":{"type":"shop.Tick","base64":""}},` +
	`{"name":"c","due":"1960-01-31T09:00:00Z","cron":"@daily","message":{"type":"google.protobuf.Value","value":null}}],"collections":[` +
	`{"name":"lines","type":"chat.Said","numbered":true,"items":[{"name":"1","value":{"text":"hi"}},{"name":"2","base64":""}]},` +
	`{"name":"tags","type":"google.protobuf.Value","items":[{"name":"é","value":null}]}]}`

func format(t *testing.T, record *protocol.KeyRecord) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(lineOf(record)); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(b.String())
}

func TestALineIsWrittenAsItWasRead(t *testing.T) {
	for _, line := range []string{everyField, strings.Replace(everyField, "T09:00:00.001Z", " 10:00:00.0001+01:00", 1)} {
		record, err := parseLine([]byte(line))
		if err != nil {
			t.Fatal(err)
		}
		if got := format(t, record); got != everyField {
			t.Errorf("got %s", got)
		}
	}
}

func TestALineKeepsTheWriterOfAReminder(t *testing.T) {
	const line = `{"key":"a","reminders":[{"due":"2030-01-31T09:00:00Z","message":{"type":"go.till.Book","value":{"Cents":5}},"writer":"1F6H"}]}`
	if record, err := parseLine([]byte(line)); err != nil || format(t, record) != line {
		t.Errorf("got %v, %v", record, err)
	}
}

func TestWrongLinesAreRefused(t *testing.T) {
	const state = `"state":{"value":1}`
	for line, want := range map[string]string{
		`{`:                                           "one whole JSON object on each line",
		`[{"key":"a"}]`:                               "want an object",
		"{\x00\"\x00":                                 "not UTF-8",
		`{` + state + `}`:                             "no key",
		`{"key":"a","state":null}`:                    "no state, reminders or collections",
		`{"key":7,` + state + `}`:                     "key: it is 7, want a string",
		`{"key":"\ud800",` + state + `}`:              "whole characters",
		`{"Key":"a",` + state + `}`:                   `"Key" is none of`,
		`{"key":"a","key":"b",` + state + `}`:         "occurs twice",
		`{"key":"a","state":{"sku":"x"}}`:             `state: the field "sku" is none of base64, type, value`,
		`{"key":"a","state":{}}`:                      "either value or base64",
		`{"key":"a","state":{"base64":"!"}}`:          "illegal base64",
		`{"key":"a","reminders":[{}]}`:                "number 1: it needs due and message",
		`{"key":"a","reminders":[{"due":1e9}]}`:       "a time with its zone",
		`{"key":"a","state":{"value":1,"base64":""}}`: "either value or base64",
		`{"key":"a","continues":true,` + state + `}`:  "can't have a state",

		`{"key":"a","collections":[{"name":"c","type":"t.T"}]}`: "it needs name, type and items",
		`{"key":"a","collections":[{"items":[{"value":1}]}]}`:   "number 1: it needs a name",
		`{"key":"a","collections":[{"items":[{"name":1}]}]}`:    "name: it is 1, want a string",
		`{"key":"a","collections":[{"items":[{"name":"1"}]}]}`:  "either value or base64",
	} {
		if _, err := parseLine([]byte(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func FuzzLine(f *testing.F) {
	f.Add(everyField)
	f.Fuzz(func(t *testing.T, line string) {
		record, err := parseLine([]byte(line))
		if err != nil {
			return
		}
		written := format(t, record)
		if again, err := parseLine([]byte(written)); err != nil || format(t, again) != written {
			t.Errorf("%s is read as %v: %v", written, again, err)
		}
	})
}

func FuzzID(f *testing.F) {
	f.Add("3-1798225120000001")
	f.Add("0-17r-5")
	f.Fuzz(func(t *testing.T, id string) {
		index, ref, ok := parseID(id)
		if !ok {
			return
		}
		if again, same, _ := parseID(idOf(index, ref)); again != index || same.String() != ref.String() {
			t.Errorf("%s becomes %s", id, idOf(index, ref))
		}
	})
}

func TestALongArrayEndsAtItsFirstWrongElement(t *testing.T) {
	line := []byte(`{"key":"a","reminders":[` + strings.Repeat("0,", 2_000_000) + "0]}")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := parseLine(line)
	runtime.ReadMemStats(&after)
	if allocated := int(after.TotalAlloc - before.TotalAlloc); err == nil || !strings.Contains(err.Error(), "number 1:") || allocated > 10*len(line) {
		t.Errorf("got %v after %d MiB were allocated", err, allocated>>20)
	}
}
