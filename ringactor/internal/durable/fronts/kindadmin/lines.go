package kindadmin

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func lineOf(record *protocol.KeyRecord) Line {
	line := Line{Key: record.GetKey(), Continues: record.GetContinues(), State: payloadOf(record.GetState())}
	for _, r := range record.GetReminders() {
		line.Reminders = append(line.Reminders, Reminder{
			Name: r.GetName(), Due: timeOf(r.GetDueMs()), Relative: r.GetRelative(), EveryMs: r.GetEveryMs(), Cron: r.GetCron(),
			Message: payloadOf(r.GetMessage()), Writer: r.GetWriter(),
		})
	}
	for _, c := range record.GetCollections() {
		line.Collections = append(line.Collections, LineCollection{Name: c.GetName(), Type: c.GetType(), Numbered: c.GetNumbered(), Items: listOf(c.GetItems(), itemOf)})
	}
	return line
}

// parseLine parses one line of an import, and is the inverse of lineOf. It refuses what package json would drop or
// replace silently. The record shares memory with text.
func parseLine(text []byte) (*protocol.KeyRecord, error) {
	if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("it is not UTF-8: save the file in that encoding")
	}
	if !json.Valid(text) {
		err := json.Unmarshal(text, new(json.RawMessage)) // only to get an error that says what is wrong
		return nil, fmt.Errorf("%w: want one whole JSON object on each line", err)
	}
	record := &protocol.KeyRecord{}
	err := object(bytes.TrimSpace(text), fields{
		"key":         str(&record.Key),
		"continues":   plain(&record.Continues, "true or false"),
		"state":       payload(&record.State),
		"reminders":   reminders(&record.Reminders),
		"collections": lineCollections(&record.Collections),
	})
	switch {
	case err != nil:
		return nil, err
	case record.Key == "":
		return nil, errors.New("it has no key")
	case record.State == nil && len(record.Reminders)+len(record.Collections) == 0:
		return nil, errors.New("it has no state, reminders or collections")
	case record.State != nil && record.Continues:
		return nil, errors.New("it continues another line, and so can't have a state")
	}
	return record, checkText("the key", record.Key)
}

// field parses the value of one field in a line of an import. The value is known to be valid JSON.
type field func(value []byte) error

type fields map[string]field

// object parses a JSON object, and refuses unknown and repeated fields. A null field counts as absent, except for the
// field "value".
func object(text []byte, known fields) error {
	if text[0] != '{' {
		return fmt.Errorf("it is %.30s, want an object", text)
	}
	seen := map[string]bool{}
	for quoted, value := range jsonsplit.Members(text) {
		var name string
		switch err := str(&name)(quoted); {
		case err != nil:
			return fmt.Errorf("the name of a field: %w", err)
		case known[name] == nil:
			return fmt.Errorf("the field %.50q is none of %s", name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		case seen[name]:
			return fmt.Errorf("the field %q occurs twice", name)
		case string(value) != "null" || name == "value":
			if err := known[name](value); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		seen[name] = true
	}
	return nil
}

func plain[T any](to *T, want string) field {
	return func(value []byte) error {
		if json.Unmarshal(value, to) != nil {
			return fmt.Errorf("it is %.50s, want %s", value, want)
		}
		return nil
	}
}

// str returns a parser for a JSON string. It refuses half of a surrogate pair, which package json would replace with
// U+FFFD, and so change a key.
func str(to *string) field {
	return func(value []byte) error {
		if content, ok := jsonsplit.Plain(value); ok {
			*to = string(content)
			return nil
		}
		var s wrapperspb.StringValue
		if protojson.Unmarshal(value, &s) != nil {
			return fmt.Errorf("it is %.50s, want a string of whole characters", value)
		}
		*to = s.GetValue()
		return nil
	}
}

// moment returns a parser for a time. It also accepts a space between date and time, as RFC 3339 allows.
func moment(to **time.Time) field {
	return func(value []byte) error {
		if json.Unmarshal(bytes.Replace(value, []byte(" "), []byte("T"), 1), to) != nil {
			return fmt.Errorf(`it is %.50s, want a time with its zone, such as "2030-01-31T09:00:00Z"`, value)
		}
		return nil
	}
}

func payload(to **protocol.Payload) field {
	return func(text []byte) error {
		*to = &protocol.Payload{}
		return encoding(text, *to, fields{"type": str(&(*to).Type)})
	}
}

// encoding parses a JSON object whose field "value" or "base64" contains a state, item or message, and stores that in
// p. others has the parsers of the object's other fields.
func encoding(text []byte, p *protocol.Payload, others fields) error {
	others["value"] = func(value []byte) error { p.Json = value; return nil }
	others["base64"] = func(value []byte) (err error) {
		var encoded string
		if err = str(&encoded)(value); err == nil {
			p.Binary, err = base64.StdEncoding.AppendDecode([]byte{}, []byte(encoded))
		}
		return err
	}
	err := object(text, others)
	if err == nil && (p.Json == nil) == (p.Binary == nil) {
		return errors.New("want either value or base64")
	}
	return err
}

// array returns a parser for a JSON array, which calls element for each element.
func array(element func(json.RawMessage) error) field {
	return func(text []byte) error {
		// Parse the elements one by one, and stop at the first error: a slice of all could be much larger than the text.
		if text[0] != '[' {
			return fmt.Errorf("it is %.50s, want an array", text)
		}
		number := 0
		for value := range jsonsplit.Elements(text) {
			number++
			if err := element(value); err != nil {
				return fmt.Errorf("number %d: %w", number, err)
			}
		}
		return nil
	}
}

func reminders(to *[]*protocol.ReminderRecord) field {
	return array(func(text json.RawMessage) error {
		r := &protocol.ReminderRecord{}
		var due *time.Time
		err := object(text, fields{
			"name":     str(&r.Name),
			"due":      moment(&due),
			"relative": plain(&r.Relative, "true or false"),
			"every_ms": plain(&r.EveryMs, "a whole number"),
			"cron":     str(&r.Cron),
			"message":  payload(&r.Message),
			"writer":   str(&r.Writer),
		})
		if err != nil {
			return err
		}
		if due == nil || r.Message == nil {
			return errors.New("it needs due and message")
		}
		r.DueMs = due.Add(time.Millisecond - 1).UnixMilli() // rounded up, so that the reminder never fires early
		*to = append(*to, r)
		return nil
	})
}
