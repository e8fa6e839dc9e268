package gateway

import (
	"math"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// object is a JSON object in the OpenAPI document. The gateway never parses one, so it needs no struct.
type object = map[string]any

// schemas are JSON Schemas of messages and enums by their full names. They describe the form in
// which protobuf JSON is written; its parser accepts more, such as the fields' original names.
type schemas map[string]object

func reference(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// message adds the schemas of a message and of all types that it uses, and returns a $ref to the message's schema.
func (s schemas) message(d protoreflect.MessageDescriptor) object {
	name := string(d.FullName())
	if _, known := s[name]; !known {
		s[name] = nil // a placeholder, which stops the recursion if the message contains itself
		schema := s.wellKnown(d)
		if schema == nil {
			schema = s.fields(d)
		}
		s[name] = schema
	}
	return reference(name)
}

// wellKnown returns the schema of a plain Go type, or of a protobuf type with special JSON such as Timestamp. It
// returns nil for other messages.
func (s schemas) wellKnown(d protoreflect.MessageDescriptor) object {
	if plain, ok := d.(plainType); ok {
		return plain.JSONSchema(true)
	}
	if d.FullName().Parent() != "google.protobuf" {
		return nil
	}
	switch d.Name() {
	case "Timestamp":
		return object{"type": "string", "format": "date-time"}
	case "Duration":
		return object{"type": "string", "pattern": `^-?[0-9]+(\.[0-9]{1,9})?s$`}
	case "FieldMask":
		return object{"type": "string", "description": "Paths of fields in lowerCamelCase, separated by commas."}
	case "Struct":
		return object{"type": "object", "additionalProperties": true}
	case "ListValue":
		return object{"type": "array", "items": object{}}
	case "Value":
		return object{"description": "Any JSON value."}
	case "Any":
		return object{"type": "object", "properties": object{"@type": object{"type": "string"}}, "additionalProperties": true}
	case "BoolValue", "StringValue", "BytesValue", "Int32Value", "UInt32Value", "Int64Value", "UInt64Value", "FloatValue", "DoubleValue":
		return s.value(d.Fields().ByName("value"))
	}
	return nil
}

func (s schemas) fields(d protoreflect.MessageDescriptor) object {
	properties := object{}
	var required []string
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		properties[f.JSONName()] = s.field(f)
		if f.Cardinality() == protoreflect.Required {
			required = append(required, f.JSONName())
		}
	}
	schema := object{"type": "object", "properties": properties}
	if len(required) > 0 {
		schema["required"] = required
	}
	var conflicts []object
	for i := range d.Oneofs().Len() {
		if fields := d.Oneofs().Get(i).Fields(); fields.Len() > 1 {
			conflicts = append(conflicts, severalOf(fields))
		}
	}
	if len(conflicts) > 0 { // oneofs go under "not", so that generators of clients see a plain object
		schema["not"] = object{"anyOf": conflicts}
	}
	return schema
}

// severalOf returns a JSON Schema that matches objects in which more than one of the fields is set.
func severalOf(fields protoreflect.FieldDescriptors) object {
	var each []object
	for i := range fields.Len() {
		each = append(each, object{"required": []string{fields.Get(i).JSONName()}})
	}
	return object{"anyOf": each, "not": object{"oneOf": each}}
}

func (s schemas) field(f protoreflect.FieldDescriptor) object {
	switch {
	case f.IsMap():
		schema := object{"type": "object", "additionalProperties": s.value(f.MapValue())}
		switch f.MapKey().Kind() {
		case protoreflect.StringKind:
		case protoreflect.BoolKind:
			schema["propertyNames"] = object{"pattern": `^(true|false)$`}
		default:
			schema["propertyNames"] = object{"pattern": `^-?[0-9]+$`}
		}
		return schema
	case f.IsList():
		return object{"type": "array", "items": s.value(f)}
	}
	return s.value(f)
}

// value returns the schema of one value of a field.
func (s schemas) value(f protoreflect.FieldDescriptor) object {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return s.message(f.Message())
	case protoreflect.EnumKind:
		return s.enum(f.Enum())
	case protoreflect.BoolKind:
		return object{"type": "boolean"}
	case protoreflect.BytesKind:
		return object{"type": "string", "format": "byte", "contentEncoding": "base64"}
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return object{"type": "integer", "format": "int32", "minimum": math.MinInt32, "maximum": math.MaxInt32}
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return object{"type": "integer", "format": "int64", "minimum": 0, "maximum": uint32(math.MaxUint32)}
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return object{"type": "string", "format": "int64", "pattern": `^-?[0-9]+$`}
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return unsignedSchema()
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return object{"anyOf": []object{
			{"type": "number", "format": f.Kind().String()},
			{"type": "string", "enum": []string{"NaN", "Infinity", "-Infinity"}},
		}}
	}
	return object{"type": "string"}
}

func unsignedSchema() object {
	return object{"type": "string", "format": "uint64", "pattern": `^[0-9]+$`}
}

func (s schemas) enum(d protoreflect.EnumDescriptor) object {
	name := string(d.FullName())
	if name == "google.protobuf.NullValue" {
		return object{"type": "null"}
	}
	var values []protoreflect.Name
	for i := range d.Values().Len() {
		values = append(values, d.Values().Get(i).Name())
	}
	s[name] = object{"type": "string", "enum": values, "description": "A value that the server has no name for is written as its number."}
	return reference(name)
}
