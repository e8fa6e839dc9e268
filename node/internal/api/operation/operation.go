// Package operation provides the terms in which an operation of the admin API is declared.
//
// The declarations stand in node/client/operations_*.go, beside the types of their bodies. The client builds its
// requests from them, the server its routes and guards, and node/internal/openapigen the OpenAPI document.
package operation

import (
	"net/url"
	"strings"
)

// Of is an operation whose request has the JSON body In, and whose answer has the JSON body Out. For a stream,
// Out is the data of one event.
//
// To keep programs small, Of has no methods, and In and Out are pointers. The compiler then emits each generic
// function once, and not once for each operation.
type Of[In, Out any] struct {
	Spec *Spec
	// In and Out stay nil. They show the types to reflection.
	In  In
	Out Out
}

// None stands for a body that is missing, or isn't JSON.
type None *struct{}

// Spec is the part of a declaration that doesn't depend on the types of the bodies.
type Spec struct {
	// Route is a method and a path. {x} stands for a segment that is not empty, and {x...} for the rest of the path.
	Route string
	Needs Need
	// Scoped also admits tokens that are limited to prefixes. The handler must then check each key, lock and lease.
	// Those are users' data, so the role read-only isn't admitted unless it may read states.
	Scoped bool
	// Teams also admits the roles of Kafka's clients. The handler must then keep such a token from all that isn't its own.
	Teams bool
	// Probe marks the health checks and the metrics, which a node without tokens serves to every user of its machine.
	Probe bool
	// Destroys marks an operation that can delete data, lose it or skip it. The node logs each request with its sender.
	Destroys bool
	// Parameters lists all parameters. The server refuses any others in the query.
	Parameters []Parameter

	Slow  bool // the handler sets its own time limits, and the client sets none
	Polls bool // the request says how long it may wait for a change

	// Upload and Download are the media types of a request and an answer that aren't JSON.
	Upload, Download string
	// Creates makes the status of a success 201. Otherwise it is 200, or 204 without a body.
	Creates bool

	// The remaining fields only go into the document.

	Summary, Description string
	Body, Answer         string // describe the request's body, and a success
	OptionalBody         bool
	Accepted             string // describes the status 202, for an answer that implements [Provisional]
	AnswerHeaders        []Parameter
	Errors               []int // the statuses beside 400, 401, 403 and 503
}

// Media types for [Spec.Upload] and [Spec.Download].
const (
	Bytes  = "application/octet-stream"
	Lines  = "application/jsonl"
	Events = "text/event-stream"
)

// Provisional is an answer that may say that the request is still under way. Its status is then 202.
type Provisional interface{ IsPending() bool }

// Need says who may use an operation. A declaration that doesn't say is only for admins.
type Need int

// The roles.
const (
	Admin Need = iota
	ReadOnly
	NoToken

	// These are permissions for the kind {name}. Without {name}, a token that has the permission for any kind is
	// admitted, and the handler must keep it from the other kinds.
	DescribeKind
	WatchKind
	CallKind
	ReadStates
	AdministerKind

	// These are the rights to the records of the topic {name}.
	ConsumeTopic
	ProduceTopic
)

// Parameter is a value in the path, the query or a header.
type Parameter struct {
	Name     string
	In       Place
	Type     Type
	Required bool // a parameter in the path always is
	List     bool // it may be given several times
	// NotEmpty refuses an empty value, where taking it as absent would change something else than intended.
	NotEmpty bool
	// Private keeps the value out of the audit stream, because it may come from the state of a key.
	Private     bool
	Description string
	// Limits documents the valid values like the tag jsonschema of a field, and Schema names a shared schema instead.
	// The handler checks the value.
	Limits, Schema string
}

// Place says where a request carries a parameter.
type Place int

// The places.
const (
	Query Place = iota
	Path
	Header
)

// Type is the type of a parameter's value.
type Type int

// The types.
const (
	Text   Type = iota
	Number      // whole, and not negative
	Flag
)

// Parameter returns the parameter with a name, or nil.
func (s *Spec) Parameter(in Place, name string) *Parameter {
	for i := range s.Parameters {
		if p := &s.Parameters[i]; p.In == in && p.Name == name {
			return p
		}
	}
	return nil
}

// Target returns the method and the escaped path of a request. It panics unless there is one value for each wildcard.
func (s *Spec) Target(values ...string) (method, path string) {
	method, rest, _ := strings.Cut(s.Route, " ")
	if strings.Count(rest, "{") != len(values) {
		panic("operation: wrong number of values for " + s.Route)
	}
	for _, value := range values {
		path += rest[:strings.IndexByte(rest, '{')] + segment(value)
		_, rest, _ = strings.Cut(rest, "}")
	}
	return method, path + rest
}

// segment escapes a name as a single path segment, including "." and "..".
func segment(name string) string {
	if name == "." || name == ".." {
		return strings.ReplaceAll(name, ".", "%2E")
	}
	return url.PathEscape(name)
}
