package gateway

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const kindsPath = "/v1/kinds/"

// errorSchema names the OpenAPI schema of errors. The dash keeps it from colliding with the name of a message.
const errorSchema = "rivven-Error"

// serveDocument answers with the OpenAPI document.
func (h *handler) serveDocument(w http.ResponseWriter, r *http.Request) *failure {
	if _, f := accept(w, r, http.MethodGet); f != nil {
		return f
	}
	b, err := json.MarshalIndent(h.document(mountPoint(r)), "", "  ")
	if err != nil {
		return failf(codeInternal, "the document can't be written: %v", err)
	}
	writeJSON(w, http.StatusOK, b)
	return nil
}

// mountPoint returns what http.StripPrefix has removed from the path, or "/".
func mountPoint(r *http.Request) string {
	sent, err := url.ParseRequestURI(r.RequestURI)
	if err != nil {
		return "/"
	}
	prefix, ok := strings.CutSuffix(sent.EscapedPath(), kindsPath+documentName)
	if !ok || strings.HasPrefix(prefix, "//") { // such a prefix would name another host
		return "/"
	}
	return cmp.Or(prefix, "/")
}

func (h *handler) document(server string) object {
	paths := object{}
	types := schemas{errorSchema: {
		"type":     "object",
		"required": []string{"code", "message"},
		"properties": object{
			"code":    object{"type": "string", "description": "A stable word, such as invalid, refused, busy or unknown_outcome."},
			"message": object{"type": "string"},
			"reason":  object{"type": "string", "description": "With the code refused: the reason that the handler gave."},
			"reply":   object{"description": "With the code request_id_reused: the answer to the first request with the id."},
		},
	}}
	for _, name := range slices.Sorted(maps.Keys(h.kinds)) {
		k := h.kinds[name]
		if k.Sort == Other {
			continue
		}
		keyPath := kindsPath + name + "/keys/{key}/"
		for _, m := range k.Exposed.messages {
			paths[keyPath+m.name] = object{"post": withSort(callOperation(k, m, types), m.sort)}
		}
		if len(k.Exposed.events) == 0 || k.Sort != Durable {
			continue
		}
		event := eventSchema(k, types)
		ofKey, _ := paths[keyPath+eventsName].(object) // the path exists already if a message is named "events"
		paths[keyPath+eventsName] = merged(ofKey, object{"get": eventsOperation(k, "watch-key", "one key", event, keyParameter)})
		paths[kindsPath+name+"/"+eventsName] = object{"get": eventsOperation(k, "watch-kind", "all keys", event)}
	}
	if operation := h.transactionOperation(types); operation != nil {
		paths["/v1/"+transactionsName] = object{"post": operation}
	}
	return object{
		"openapi":  "3.1.0",
		"info":     object{"title": "Messages and events of kinds", "version": "1"},
		"servers":  []object{{"url": server}},
		"security": []object{{}, {"bearer": []string{}}},
		"paths":    paths,
		"components": object{
			"schemas":         types,
			"securitySchemes": object{"bearer": object{"type": "http", "scheme": "bearer", "description": "If the server needs a token."}},
		},
	}
}

func merged(a, b object) object {
	maps.Copy(b, a)
	return b
}

var keyParameter = object{
	"name": "key", "in": "path", "required": true, "schema": object{"type": "string", "minLength": 1, "maxLength": maxKeyBytes},
	"description": "At most 1,024 bytes of UTF-8, percent-encoded: a slash is %2F.",
}

var durableHeaders = []object{{
	"name": "Idempotency-Key", "in": "header", "schema": object{"type": "string", "minLength": 1, "maxLength": maxIDBytes},
	"description": "A request that repeats this value has no further effect, and gets the first answer.",
}, {
	"name": "Prefer", "in": "header", "schema": object{"type": "string", "examples": []string{"wait=60"}},
	"description": "With wait, the number of seconds for which the call waits for its answer: up to 1800, by default 10.",
}}

func content(mediaType string, schema object) object {
	return object{mediaType: object{"schema": schema}}
}

func errorResponse(description string) object {
	return object{"description": description, "content": content("application/json", reference(errorSchema))}
}

func callOperation(k Kind, m message, types schemas) object {
	parameters, unknown := []object{keyParameter}, "The request may have taken effect."
	if k.Sort == Durable {
		parameters = append(parameters, durableHeaders...)
		unknown += " Repeat it with the same Idempotency-Key."
	}
	return object{
		"operationId": k.Name + "." + m.name,
		"tags":        []string{k.Name},
		"summary":     "Send " + fullName(m.request) + " to a key.",
		"parameters":  parameters,
		"requestBody": object{"required": true, "content": content("application/json", types.request(m.request.Descriptor()))},
		"responses": object{
			"200":     object{"description": "The handler's answer.", "content": content("application/json", types.message(m.answer.Descriptor()))},
			"409":     errorResponse("The handler refused the request, which had no effect."),
			"422":     errorResponse("An earlier request to a durable kind with the same id and another body has taken effect. This one had none."),
			"424":     errorResponse("The request took effect and its answer was deferred, but then the key rejected it or was deleted."),
			"4XX":     errorResponse("The request is wrong, and had no effect."),
			"503":     errorResponse("The request had no effect. Try again later."),
			"504":     errorResponse(unknown),
			"default": errorResponse("A defect. Unless the code is panicked, the request may have taken effect."),
		},
	}
}

// transactionOperation describes the route for transactions in OpenAPI. It returns nil if the handler serves no
// transactions, or no message can be part of one.
func (h *handler) transactionOperation(types schemas) object {
	var steps, answers []object
	for _, name := range slices.Sorted(maps.Keys(h.kinds)) {
		if k := h.kinds[name]; k.Sort == Durable && h.transactions != nil {
			for _, m := range k.Exposed.messages {
				steps = append(steps, stepSchema(k, m, types))
				answer := types.message(m.answer.Descriptor())
				if !slices.ContainsFunc(answers, func(other object) bool { return maps.Equal(other, answer) }) {
					answers = append(answers, answer)
				}
			}
		}
	}
	if len(steps) == 0 {
		return nil
	}
	list := func(name string, items object) object {
		array := object{"type": "array", "minItems": 1, "maxItems": maxSteps, "items": items}
		return content("application/json", object{"type": "object", "required": []string{name}, "properties": object{name: array}})
	}
	return object{
		"operationId": "transact",
		"summary":     "Send one message to each of several keys, so that all take effect or none does.",
		"parameters":  durableHeaders,
		"requestBody": object{"required": true, "content": list("steps", object{"oneOf": steps})},
		"responses": object{
			"200":     object{"description": "The handlers' answers, in the order of the steps.", "content": list("results", object{"anyOf": answers})},
			"409":     errorResponse("A handler refused its step, and nothing has changed."),
			"424":     errorResponse("The transaction took effect, but a repair has lost its answers."),
			"4XX":     errorResponse("The request is wrong or not allowed, and had no effect."),
			"503":     errorResponse("The request had no effect. Try again later."),
			"504":     errorResponse("The transaction may have taken effect, or may still. Repeat it with the same Idempotency-Key."),
			"default": errorResponse("A defect. Unless the code is panicked, the transaction may have taken effect."),
		},
	}
}

// stepSchema adds to types the schema of a transaction's step that sends m to kind k, and returns a $ref to it.
func stepSchema(k Kind, m message, types schemas) object {
	name := k.Name + "-" + m.name + "-Step"
	types[name] = object{
		"type":     "object",
		"required": stepFields,
		"properties": object{
			"kind":    object{"type": "string", "enum": []string{k.Name}},
			"key":     keyParameter["schema"],
			"message": object{"type": "string", "enum": []string{m.name}},
			"body":    types.request(m.request.Descriptor()),
		},
	}
	return reference(name)
}

func eventsOperation(k Kind, id, of string, event object, parameters ...object) object {
	cursor := object{"type": "string"}
	return object{
		"operationId": k.Name + "." + id,
		"tags":        []string{k.Name},
		"summary":     "Follow the events of " + of + ".",
		"parameters": append(parameters,
			object{"name": "after", "in": "query", "schema": cursor, "description": "The id of the last frame that the client has, or now. Default: from the oldest event that is kept."},
			object{"name": "Last-Event-ID", "in": "header", "schema": cursor, "description": "It replaces the parameter after."},
		),
		"responses": object{
			"200": object{
				"description": "Server-sent events with this data. The last frame has the name end, and an error as its data.",
				"content":     content("text/event-stream", event),
			},
			"410":     errorResponse("Events after the cursor are no longer kept."),
			"default": errorResponse("The request failed."),
		},
	}
}

// eventSchema adds to types the schema of a kind's events (see [eventJSON]), and returns a $ref to it.
func eventSchema(k Kind, types schemas) object {
	var each []object
	for _, e := range k.Exposed.events {
		name := fullName(e) + "-Frame"
		types[name] = object{
			"type":     "object",
			"required": []string{"key", "sequence", "time", "type", "message"},
			"properties": object{
				"key":      object{"type": "string"},
				"sequence": unsignedSchema(),
				"time":     object{"type": "string", "format": "date-time"},
				"type":     object{"type": "string", "enum": []string{fullName(e)}},
				"message":  types.message(e.Descriptor()),
			},
		}
		each = append(each, reference(name))
	}
	types[k.Name+"-Event"] = object{"oneOf": each}
	return reference(k.Name + "-Event")
}
