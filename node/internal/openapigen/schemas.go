package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/invopop/jsonschema"

	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const refPrefix = "#/components/schemas/"

// names lists the schemas that aren't called like their Go types. Generated clients depend on these names.
var names = map[string]string{
	"adminwire.Event":           "PublishedEvent",
	"adminwire.Line":            "ExportLine",
	"adminwire.Owner":           "UniqueOwner",
	"client.transactionResults": "TransactionResults",
	"client.transactionSteps":   "Transaction",
	"coordwire.Alive":           "LeaseAlive",
	"coordwire.Condition":       "TxnCondition",
	"coordwire.Entry":           "ConfigEntry",
	"coordwire.Grant":           "LeaseGrant",
	"coordwire.Op":              "TxnOp",
	"schema.Field":              "ProgramField",
	"schema.Kind":               "ProgramKind",
	"schema.Type":               "ProgramType",
}

// A struct gets a named schema, and an enum doesn't. Released documents have made these exceptions.
var (
	inlineStructs = []string{"BackupStatus", "KindLatency", "KindPaused", "KindRates", "LimitUsage"}
	namedEnums    = []string{"Place", "State"}
)

var anyJSON = reflect.TypeFor[json.RawMessage]()

// standIns replaces the types that encode themselves, and the types whose fields aren't part of this document.
var standIns = map[reflect.Type]reflect.Type{
	reflect.TypeFor[client.Claim]():       reflect.TypeFor[coordwire.Claim](),
	reflect.TypeFor[client.ConfigEntry](): reflect.TypeFor[coordwire.Entry](),
	reflect.TypeFor[client.ConfigEvent](): reflect.TypeFor[coordwire.ConfigEvent](),
	reflect.TypeFor[client.ConfigWrite](): reflect.TypeFor[coordwire.ConfigWrite](),
	reflect.TypeFor[client.KindEvent]():   anyJSON,
	reflect.TypeFor[relay.Answer]():       anyJSON,
	reflect.TypeFor[relay.Request]():      anyJSON,
}

// schemas collects the named schemas of a document.
type schemas struct {
	source *source
	named  jsonschema.Definitions
	types  map[string]reflect.Type // by the name of the schema
	faults []error
}

func newSchemas(shared jsonschema.Definitions) (*schemas, error) {
	source, err := readSource()
	return &schemas{source: source, named: shared, types: map[string]reflect.Type{}}, err
}

// of returns the schema of a type or a reference to it. It returns nil for the types that the library handles alone.
func (s *schemas) of(t reflect.Type) *jsonschema.Schema {
	t = cmp.Or(standIns[t], t)
	name := cmp.Or(names[t.String()], baseName(t))
	switch kind := t.Kind(); {
	case t == anyJSON:
		return &jsonschema.Schema{Extras: map[string]any{}} // written as {}, because many tools don't accept true
	case kind >= reflect.Uint && kind <= reflect.Uint64:
		return &jsonschema.Schema{Type: "integer", Minimum: "0"}
	case kind == reflect.String:
		enum := &jsonschema.Schema{Type: "string", Enum: slices.Clone(s.source.enums[name])}
		if !slices.Contains(namedEnums, name) {
			return enum
		}
		enum.Description, s.named[name] = s.source.describe(t, ""), enum
	case kind != reflect.Struct || t == reflect.TypeFor[time.Time]():
		return nil
	case name == "" || slices.Contains(inlineStructs, name):
		return s.ofStruct(t)
	case s.types[name] == nil && s.named[name] == nil:
		s.types[name] = t
		s.named[name] = s.ofStruct(t)
	case s.types[name] != t:
		s.faults = append(s.faults, fmt.Errorf("another schema is called %s: add %v to names in schemas.go", name, t))
	}
	return &jsonschema.Schema{Ref: refPrefix + name}
}

func (s *schemas) ofStruct(t reflect.Type) *jsonschema.Schema {
	isInside := false
	r := jsonschema.Reflector{
		Anonymous: true, DoNotReference: true, LookupComment: s.source.describe,
		AllowAdditionalProperties: true, // later versions add fields to answers
		Mapper: func(part reflect.Type) *jsonschema.Schema {
			if !isInside { // the library asks about t itself first
				isInside = true
				return nil
			}
			return s.of(part)
		},
	}
	out := r.ReflectFromType(t)
	out.Version = ""
	for _, f := range reflect.VisibleFields(t) {
		shared, property := f.Tag.Get("openapi"), out.Properties.Value(jsonName(f))
		if shared == "" {
			continue
		}
		if element, isList := strings.CutPrefix(shared, "[]"); isList {
			shared, property = element, property.Items
		}
		*property = jsonschema.Schema{Ref: refPrefix + shared, Description: property.Description}
	}
	return out
}

var parameterTypes = map[operation.Type]reflect.Type{
	operation.Text: reflect.TypeFor[string](), operation.Number: reflect.TypeFor[uint64](), operation.Flag: reflect.TypeFor[bool](),
}

// ofParameter treats a parameter as the field of a struct.
func (s *schemas) ofParameter(p operation.Parameter) *jsonschema.Schema {
	t := parameterTypes[p.Type]
	if p.List {
		t = reflect.SliceOf(t)
	}
	tag := reflect.StructTag(fmt.Sprintf(`json:"value" jsonschema:%q openapi:%q`, p.Limits, p.Schema))
	return s.ofStruct(reflect.StructOf([]reflect.StructField{{Name: "Value", Type: t, Tag: tag}})).Properties.Value("value")
}

// forbidUnknownFields marks the objects in a request, because the server refuses fields that it doesn't know.
func (s *schemas) forbidUnknownFields(schema *jsonschema.Schema) {
	switch {
	case schema == nil:
	case schema.Ref != "":
		s.forbidUnknownFields(s.named[strings.TrimPrefix(schema.Ref, refPrefix)])
	case schema.Properties == nil:
		s.forbidUnknownFields(schema.Items)
	case schema.AdditionalProperties == nil:
		schema.AdditionalProperties = jsonschema.FalseSchema
		for property := range schema.Properties.ValuesFromOldest() {
			s.forbidUnknownFields(property)
		}
	}
}

// baseName returns the name of a type without its type arguments.
func baseName(t reflect.Type) string {
	name, _, _ := strings.Cut(t.Name(), "[")
	return name
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}
