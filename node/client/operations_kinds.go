package client

import (
	"encoding/json"

	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func (operations) ListKinds() (op operation.Of[none, *Kinds]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/kinds",
		Needs:      operation.ReadOnly,
		Summary:    "List the kinds of replicated actors by name.",
		Parameters: []parameter{prefixParam, afterParam, limitParam, staleParam},
		Answer:     "One page.",
		Errors:     []int{504},
	})
	return op
}

func (operations) GetKind() (op operation.Of[none, *Kind]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/kinds/{name}",
		Needs:      operation.ReadOnly,
		Summary:    "Describe a kind, with the replicas and leaders of its partitions.",
		Parameters: []parameter{nameParam, staleParam},
		Answer:     "The kind.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) DeleteKind() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/kinds/{name}",
		Needs:      operation.Admin,
		Destroys:   true,
		Summary:    "Delete a kind that no node runs any more, with the state of all its keys.",
		Parameters: []parameter{nameParam},
		Answer:     "The kind is deleted.",
		Errors:     []int{404, 409, 504},
	})
	return op
}

func (operations) UpdateKind() (op operation.Of[*KindUpdate, *KindStatus]) {
	op.Spec = declare(spec{
		Route:      "PATCH /v1/kinds/{name}",
		Needs:      operation.Admin,
		Destroys:   true,
		Summary:    "Change the replicas or the partitions of a kind, whether it splits by itself, or which types it accepts.",
		Parameters: []parameter{nameParam},
		Body:       "At least one of the settings.",
		Answer:     "The kind.",
		Errors:     []int{404, 409, 504},
	})
	return op
}

func (operations) SplitKind() (op operation.Of[*KindSplit, *KindStatus]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/splits/{name}",
		Needs:      operation.Admin,
		Summary:    "Split partitions of a durable kind while it runs. Without a field their number doubles.",
		Parameters: []parameter{nameParam},
		Answer:     "The kind. The splits have finished when it no longer has splitting.",
		Errors:     []int{404, 409, 504},
	})
	return op
}

func (operations) ListLimits() (op operation.Of[none, *Limits]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/limits",
		Needs:   operation.ReadOnly,
		Summary: "List the limits that apps have declared for activities, with their use.",
		Answer:  "The limits, by name.",
		Errors:  []int{504},
	})
	return op
}

func (operations) OverrideLimit() (op operation.Of[*LimitValues, *Limit]) {
	op.Spec = declare(spec{
		Route:      "PATCH /v1/limits/{name}/override",
		Needs:      operation.Admin,
		Summary:    "Override values of a limit. The others stay as they are.",
		Parameters: []parameter{nameParam},
		Answer:     "The limit. The values are in force and stored.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) ResetLimit() (op operation.Of[none, *Limit]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/limits/{name}/override",
		Needs:      operation.Admin,
		Summary:    "Go back to the values that the app declares for a limit.",
		Parameters: []parameter{nameParam},
		Answer:     "The limit.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) GetAppDocument() (op operation.Of[none, *json.RawMessage]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/kinds/openapi.json",
		Needs:   operation.DescribeKind,
		Summary: "The OpenAPI document of the messages and events that the token's kinds expose on this node.",
		Answer:  "The document.",
	})
	return op
}

func (operations) GetKindDocument() (op operation.Of[none, *json.RawMessage]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/openapi.json",
		Needs:       operation.DescribeKind,
		Summary:     "The OpenAPI document of one kind.",
		Description: "For the role admin it also has the messages of a workflow that is not exposed.",
		Parameters:  []parameter{kindParam},
		Answer:      "The document.",
		Errors:      []int{404},
	})
	return op
}

func (operations) CallKey() (op operation.Of[*json.RawMessage, *json.RawMessage]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/kinds/{name}/keys/{key}/{message}",
		Needs:   operation.CallKind,
		Summary: "Send an exposed message to a key, as protobuf JSON.",
		Parameters: []parameter{
			kindParam, kindKeyParam,
			{Name: "message", In: operation.Path, Description: "The protobuf name of an exposed message, with or without its package."},
			{
				Name: "sort", Limits: "enum=signal,enum=query,enum=update",
				Description: "Send the message to a run only if it is of this sort.",
			},
			{
				Name: "Idempotency-Key", In: operation.Header, Limits: "minLength=1,maxLength=64",
				Description: "For durable kinds only; others refuse it. A request that repeats this value has no further effect, and gets the first answer.",
			},
			{
				Name: "Prefer", In: operation.Header,
				Description: "wait=SECONDS sets how long the call waits for a deferred reply, up to 30 minutes.",
			},
		},
		Body:   "The message, of at most 2 MiB. /v1/kinds/openapi.json has its schema.",
		Answer: "The handler's answer.",
		Errors: []int{404, 409, 413, 415, 500, 504},
	})
	return op
}

func (operations) Transact() (op operation.Of[*transactionSteps, *transactionResults]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/transactions",
		Needs:       operation.CallKind,
		Summary:     "Send exposed messages to up to 16 keys of durable kinds, so that all take effect or none does.",
		Description: "The token must be allowed to call the kind of each step.",
		Parameters: []parameter{
			{
				Name: "Idempotency-Key", In: operation.Header, Limits: "minLength=1,maxLength=64",
				Description: "A transaction with the same keys that repeats this value has no further effect, and gets the first answer.",
			},
			{
				Name: "Prefer", In: operation.Header,
				Description: "wait=SECONDS sets how long it waits for keys that are locked, up to 30 minutes.",
			},
		},
		Answer: "The handlers' answers, in the order of the steps.",
		Errors: []int{404, 409, 413, 415, 424, 500, 504},
	})
	return op
}

func (operations) WatchKey() (op operation.Of[none, *KindEvent]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/kinds/{name}/keys/{key}/events",
		Needs:      operation.WatchKind,
		Slow:       true,
		Summary:    "Follow the exposed events of a key, as server-sent events.",
		Parameters: []parameter{kindParam, kindKeyParam, cursorParam, lastEventIDParam},
		Download:   operation.Events,
		Answer:     "Server-sent events, whose data /v1/kinds/openapi.json describes. The last frame has the name end, and an Error as its data.",
		Errors:     []int{404, 410},
	})
	return op
}

func (operations) WatchKind() (op operation.Of[none, *KindEvent]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/kinds/{name}/events",
		Needs:      operation.WatchKind,
		Slow:       true,
		Summary:    "Follow the exposed events of all keys of a kind, as server-sent events.",
		Parameters: []parameter{kindParam, cursorParam, lastEventIDParam},
		Download:   operation.Events,
		Answer:     "Server-sent events, whose data /v1/kinds/openapi.json describes. The last frame has the name end, and an Error as its data.",
		Errors:     []int{404, 410},
	})
	return op
}

func (operations) RelayCalls() (op operation.Of[*relay.Request, *relay.Answer]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/relay/calls",
		Needs:       operation.CallKind,
		Polls:       true,
		Summary:     "Send an exposed message or a transaction for a Go service.",
		Description: "Only for ringactor.Via, which exchanges values in their stored encoding.",
		Parameters:  []parameter{kindParam, waitsParam},
		Answer:      "The answer.",
		Errors:      []int{404, 409, 413, 415, 424, 500, 504},
	})
	return op
}

func (operations) RelayStates() (op operation.Of[*relay.Request, *relay.Answer]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/relay/states",
		Needs:       operation.ReadStates,
		Polls:       true,
		Summary:     "Read an index or the states of a kind for a Go service.",
		Description: "Only for ringactor.Via, which exchanges values in their stored encoding.",
		Parameters:  []parameter{kindParam, waitsParam},
		Answer:      "The answer.",
		Errors:      []int{404, 415},
	})
	return op
}

func (operations) RelayEvents() (op operation.Of[*relay.Request, *relay.Answer]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/relay/events",
		Needs:       operation.WatchKind,
		Slow:        true,
		Summary:     "Wait for exposed events for a Go service.",
		Description: "Only for ringactor.Via, which exchanges values in their stored encoding.",
		Parameters:  []parameter{kindParam, waitsParam},
		Answer:      "The answer.",
		Errors:      []int{404, 410, 415},
	})
	return op
}
