package admin_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type object = map[string]any

type spec struct{ root object }

func loadSpec(t *testing.T) spec {
	t.Helper()
	b, err := os.ReadFile("openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var root object
	if err := yaml.Unmarshal(b, &root); err != nil {
		t.Fatal(err)
	}
	return spec{root}
}

// resolve follows a $ref.
func (s spec) resolve(v any) object {
	o, _ := v.(object)
	ref, ok := o["$ref"].(string)
	if !ok {
		return o
	}
	var at any = s.root
	for step := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
		at = at.(object)[step]
	}
	return s.resolve(at)
}

// operations returns "METHOD /path" of all operations in the document.
func (s spec) operations() map[string]object {
	out := map[string]object{}
	for path, item := range s.root["paths"].(object) {
		for method, op := range item.(object) {
			if slices.Contains([]string{"get", "put", "patch", "post", "delete"}, method) {
				out[strings.ToUpper(method)+" "+path] = op.(object)
			}
		}
	}
	return out
}

// check validates a JSON value against a schema. It supports the keywords that this document uses.
func (s spec) check(schema object, value any, at string) error {
	schema = s.resolve(schema)
	if enum, ok := schema["enum"].([]any); ok && !slices.Contains(enum, value) {
		return fmt.Errorf("%s is %v, want one of %v", at, value, enum)
	}
	switch kind := schema["type"]; kind {
	case nil: // any value
	case "object":
		o, ok := value.(object)
		if !ok {
			return fmt.Errorf("%s is %T, want an object", at, value)
		}
		properties, _ := schema["properties"].(object)
		required, _ := schema["required"].([]any)
		for _, name := range required {
			if _, ok := o[name.(string)]; !ok {
				return fmt.Errorf("%s has no %s", at, name)
			}
		}
		for name, v := range o {
			property, known := properties[name]
			if !known {
				if property, known = schema["additionalProperties"].(object); !known {
					return fmt.Errorf("%s.%s is not in the document", at, name)
				}
			}
			if err := s.check(property.(object), v, at+"."+name); err != nil {
				return err
			}
		}
	case "array":
		list, ok := value.([]any)
		if !ok {
			return fmt.Errorf("%s is %T, want an array", at, value)
		}
		for i, v := range list {
			if err := s.check(schema["items"].(object), v, fmt.Sprintf("%s[%d]", at, i)); err != nil {
				return err
			}
		}
	case "integer":
		n, ok := value.(json.Number)
		if !ok || strings.ContainsAny(string(n), ".eE") {
			return fmt.Errorf("%s is %v, want an integer", at, value)
		}
	default:
		want := map[any]string{"string": "string", "boolean": "bool", "number": "json.Number"}[kind]
		if got := fmt.Sprintf("%T", value); got != want {
			return fmt.Errorf("%s is %s, want %v", at, got, kind)
		}
	}
	return nil
}

// answer validates one answer and returns its body.
func (s spec) answer(operation object, status int, body string) error {
	documented, ok := operation["responses"].(object)[fmt.Sprint(status)]
	if !ok {
		return fmt.Errorf("status %d is not in the document: %s", status, body)
	}
	content, _ := s.resolve(documented)["content"].(object)
	if stream, ok := content["text/event-stream"].(object); ok {
		return s.frames(stream["schema"].(object), body)
	}
	media, isJSON := content["application/json"].(object)
	if !isJSON {
		if len(content) == 0 && body != "" {
			return fmt.Errorf("status %d has a body: %s", status, body)
		}
		return nil
	}
	if err := s.checkJSON(media["schema"].(object), body); err != nil {
		return fmt.Errorf("status %d: %w", status, err)
	}
	return nil
}

func (s spec) checkJSON(schema object, text string) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var value any
	if err := d.Decode(&value); err != nil {
		return fmt.Errorf("%w: %s", err, text)
	}
	return s.check(schema, value, "body")
}

// frames validates the data of server-sent events.
func (s spec) frames(schema object, body string) error {
	count := 0
	for line := range strings.Lines(body) {
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			count++
			if err := s.checkJSON(schema, data); err != nil {
				return err
			}
		}
	}
	if count == 0 {
		return fmt.Errorf("no event in %q", body)
	}
	return nil
}

// Faults of the simulated actors, each for one request.
var (
	mute    = func(any) any { return silence{} }
	closing = func(m any) any {
		switch m.(type) {
		case *consensus.Propose, *consensus.Query, *consensus.OpenSession:
			return consensus.NewFailed(consensus.CodeShuttingDown, "", nil)
		case *partition.CreateTopic, *partition.DeleteTopic, *partition.GetPlan:
			return &partition.Failed{Code: partition.CodeUnavailable, Message: "the metadata is not read yet"}
		}
		return nil
	}
	// The session is open already, so an unanswered write has an unknown outcome.
	muteChanges = func(m any) any {
		switch m.(type) {
		case *consensus.Propose, *consensus.Query, *partition.CreateTopic, *partition.DeleteTopic, *partition.GetPlan:
			return silence{}
		}
		return nil
	}
)

// leading is the status of a leader that gets no answers from node 2.
func leading(m any) any {
	if _, ok := m.(*consensus.GetStatus); !ok {
		return nil
	}
	voters := []*consensus.Peer{{NodeId: 1, Replica: 10}, {NodeId: 2, Replica: 20}}
	return &consensus.Status{Self: voters[0], Role: consensus.RoleLeader, Term: 7, Leader: voters[0], Voters: voters, LastIndex: 9, Progress: []*consensus.Progress{
		{Peer: voters[0], Match: 9, RecentActive: true}, {Peer: voters[1], Match: 4, LagEntries: 5, LagMs: 70},
	}}
}

func halted(any) any {
	return consensus.NewFailed(consensus.CodeHalted, "damage at index 7", nil)
}

func TestEveryCodeIsDocumented(t *testing.T) {
	document := loadSpec(t)
	var documented []string
	for _, code := range document.resolve(object{"$ref": "#/components/schemas/Error/properties/code"})["enum"].([]any) {
		documented = append(documented, code.(string))
		if client.Code(code.(string)).HTTPStatus() == 500 && code != "internal" && code != "panicked" {
			t.Errorf("code %s has no status of its own", code)
		}
	}
	if len(documented) != 31 {
		t.Errorf("%d codes are documented", len(documented))
	}
}

// occupy uses the only slot of a server and returns a function that frees it.
func (w *world) occupy(t *testing.T) func() {
	t.Helper()
	inside, leave, left := make(chan struct{}), make(chan struct{}), make(chan struct{})
	w.on(func(m any) any {
		if _, ok := m.(*membership.GetMembers); ok {
			close(inside)
			<-leave
		}
		return nil
	})
	go func() {
		defer close(left)
		request{method: "GET", path: "/v1/members"}.do(t, w.url)
	}()
	await.Value(t, inside)
	return func() {
		close(leave)
		await.Value(t, left)
	}
}
