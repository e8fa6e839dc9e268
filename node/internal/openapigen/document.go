package main

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/invopop/jsonschema"
	"go.yaml.in/yaml/v4"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

//go:embed head.yaml
var head []byte

// The objects of OpenAPI 3.1, as far as the admin API uses them.
type (
	document struct {
		OpenAPI    string               `json:"openapi"`
		Info       json.RawMessage      `json:"info"`
		Servers    json.RawMessage      `json:"servers"`
		Security   json.RawMessage      `json:"security"`
		Paths      map[string]*pathItem `json:"paths"`
		Components struct {
			SecuritySchemes json.RawMessage        `json:"securitySchemes"`
			Responses       json.RawMessage        `json:"responses"`
			Schemas         jsonschema.Definitions `json:"schemas"`
		} `json:"components"`
	}
	pathItem struct {
		Description string      `json:"description,omitempty"`
		Parameters  []parameter `json:"parameters,omitempty"`
		Get         endpoint    `json:"get,omitzero"`
		Put         endpoint    `json:"put,omitzero"`
		Post        endpoint    `json:"post,omitzero"`
		Patch       endpoint    `json:"patch,omitzero"`
		Delete      endpoint    `json:"delete,omitzero"`
	}
	endpoint struct {
		ID          string       `json:"operationId"`
		Summary     string       `json:"summary"`
		Description string       `json:"description,omitempty"`
		Security    []struct{}   `json:"security,omitzero"`
		Parameters  []parameter  `json:"parameters,omitempty"`
		Request     body         `json:"requestBody,omitzero"`
		Responses   map[int]body `json:"responses"`
	}
	parameter struct {
		Name        string             `json:"name,omitempty"`
		In          string             `json:"in,omitempty"`
		Required    bool               `json:"required,omitempty"`
		Description string             `json:"description,omitempty"`
		Schema      *jsonschema.Schema `json:"schema"`
	}
	body struct {
		Ref         string               `json:"$ref,omitempty"`
		Description string               `json:"description,omitempty"`
		Required    bool                 `json:"required,omitempty"`
		Headers     map[string]parameter `json:"headers,omitempty"`
		Content     map[string]media     `json:"content,omitempty"`
	}
	media struct {
		Schema *jsonschema.Schema `json:"schema"`
	}
)

// newDocument describes the operations that the methods of a value return.
func newDocument(operations any) (*document, error) {
	d, err := readHead()
	if err != nil {
		return nil, err
	}
	s, err := newSchemas(d.Components.Schemas)
	if err != nil {
		return nil, err
	}
	s.of(reflect.TypeFor[client.Error]()) // head.yaml refers to it
	for method, declare := range reflect.ValueOf(operations).Methods() {
		if err := d.add(s, method.Name, declare.Call(nil)[0]); err != nil {
			return nil, fmt.Errorf("operation %s: %w", method.Name, err)
		}
	}
	return d, errors.Join(s.faults...)
}

func readHead() (*document, error) {
	var tree any
	if err := yaml.Unmarshal(head, &tree); err != nil {
		return nil, err
	}
	text, err := json.Marshal(tree)
	if err != nil {
		return nil, err
	}
	d := &document{Paths: map[string]*pathItem{}}
	return d, json.Unmarshal(text, d)
}

var places = map[operation.Place]string{operation.Query: "query", operation.Path: "path", operation.Header: "header"}

// add describes an operation.Of with any types.
func (d *document) add(s *schemas, name string, declared reflect.Value) error {
	op := declared.FieldByName("Spec").Interface().(*operation.Spec)
	in, out := declared.FieldByName("In").Type(), declared.FieldByName("Out").Type()
	method, path, _ := strings.Cut(strings.ReplaceAll(op.Route, "...}", "}"), " ")
	item := cmp.Or(d.Paths[path], &pathItem{})
	d.Paths[path], item.Parameters = item, nil
	if folder, wildcard, _ := strings.Cut(path, "{"); strings.HasSuffix(op.Route, "...}") {
		item.Description = fmt.Sprintf("The %s is the rest of the path after %s, including slashes.", strings.TrimSuffix(wildcard, "}"), folder)
	}
	e := map[string]*endpoint{"GET": &item.Get, "PUT": &item.Put, "POST": &item.Post, "PATCH": &item.Patch, "DELETE": &item.Delete}[method]
	if e == nil || e.ID != "" {
		return fmt.Errorf("%s has an unknown method, or is declared twice", op.Route)
	}
	*e = endpoint{
		ID: strings.ToLower(name[:1]) + name[1:], Summary: op.Summary, Description: op.Description,
		Responses: responses(s, op, out),
	}
	if op.Needs == operation.NoToken {
		e.Security = []struct{}{}
	}
	if content := contentOf(s, in, op.Upload); content != nil {
		e.Request = body{Description: op.Body, Required: !op.OptionalBody, Content: content}
		for _, m := range content {
			s.forbidUnknownFields(m.Schema)
		}
	}
	for _, p := range op.Parameters {
		described := parameter{Name: p.Name, In: places[p.In], Required: p.Required, Description: p.Description, Schema: s.ofParameter(p)}
		if p.In == operation.Path {
			described.Required = true
			item.Parameters = append(item.Parameters, described)
		} else {
			e.Parameters = append(e.Parameters, described)
		}
	}
	if op.Summary == "" || op.Answer == "" || len(item.Parameters) != strings.Count(path, "{") {
		return errors.New("it needs a summary, a description of its answer, and a parameter for each wildcard")
	}
	return nil
}

func responses(s *schemas, op *operation.Spec, out reflect.Type) map[int]body {
	success := body{Description: op.Answer, Content: contentOf(s, out, op.Download), Headers: map[string]parameter{}}
	for _, h := range op.AnswerHeaders {
		success.Headers[h.Name] = parameter{Description: h.Description, Schema: s.ofParameter(h)}
	}
	failure := body{Ref: "#/components/responses/Error"}
	all := map[int]body{http.StatusForbidden: failure, http.StatusServiceUnavailable: failure}
	switch {
	case op.Creates:
		all[http.StatusCreated] = success
	case success.Content == nil:
		all[http.StatusNoContent] = success
	default:
		all[http.StatusOK] = success
	}
	if op.Accepted != "" {
		all[http.StatusAccepted] = body{Description: op.Accepted, Content: success.Content}
	}
	if isProbe := strings.Count(op.Route, "/") == 1; !isProbe || len(op.Parameters) > 0 { // probes ignore unknown input
		all[http.StatusBadRequest] = failure
	}
	if op.Needs != operation.NoToken {
		all[http.StatusUnauthorized] = failure
	}
	for _, status := range op.Errors {
		all[status] = failure
	}
	return all
}

// contentOf returns nil if there is no body.
func contentOf(s *schemas, t reflect.Type, mediaType string) map[string]media {
	switch {
	case t != reflect.TypeFor[operation.None]():
		return map[string]media{cmp.Or(mediaType, "application/json"): {s.of(t.Elem())}}
	case mediaType == "":
		return nil
	case mediaType == operation.Lines || strings.HasPrefix(mediaType, "text/"):
		return map[string]media{mediaType: {&jsonschema.Schema{Type: "string"}}}
	}
	return map[string]media{mediaType: {&jsonschema.Schema{Type: "string", Format: "binary"}}}
}
