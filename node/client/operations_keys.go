package client

import (
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func (operations) GetKindStats() (op operation.Of[none, *KindStats]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/stats",
		Needs:       operation.DescribeKind,
		Summary:     "The size, rates and latencies of a durable kind.",
		Description: "The rates and latencies are of the last 30 to 65 seconds.",
		Parameters:  []parameter{kindParam},
		Answer:      "The figures of the partitions that answer within three seconds.",
		Errors:      []int{404},
	})
	return op
}

func (operations) ListHotKeys() (op operation.Of[none, *HotKeys]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/hot-keys",
		Needs:       operation.ReadStates,
		Summary:     "The keys of a durable kind with the most turns.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters:  []parameter{kindParam},
		Answer:      "Up to ten keys, the hottest first.",
		Errors:      []int{404},
	})
	return op
}

func (operations) ListKeys() (op operation.Of[none, *Keys]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/keys",
		Needs:       operation.ReadStates,
		Summary:     "List the keys that have a state, items or reminders.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters:  []parameter{kindParam, keyPrefixParam, afterKeyParam, limitParam},
		Answer:      "A page, by default of up to 100 keys.",
		Errors:      []int{404},
	})
	return op
}

func (operations) GetActorStats() (op operation.Of[none, *ActorStats]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/actors/stats",
		Needs:       operation.DescribeKind,
		Summary:     "The node and the figures of each partition of a kind of ordinary actors.",
		Description: "It starts no actor.",
		Parameters:  []parameter{kindParam},
		Answer:      "The figures of the partitions that answer within three seconds.",
		Errors:      []int{404},
	})
	return op
}

func (operations) ListActiveKeys() (op operation.Of[none, *ActiveKeys]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/actors/keys",
		Needs:       operation.ReadStates,
		Summary:     "List the keys that have an ordinary actor or waiting messages.",
		Description: "Needs the permission to read states, and is audited. It starts no actor.",
		Parameters: []parameter{
			kindParam, keyPrefixParam, afterKeyParam, limitParam,
			{Name: "key", Limits: "minLength=1,maxLength=1024", Description: "Only the actor that gets the messages to this key."},
		},
		Answer: "A page, by default of up to 100 keys.",
		Errors: []int{404},
	})
	return op
}

func (operations) GetKey() (op operation.Of[none, *Key]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/keys/{key}",
		Needs:       operation.ReadStates,
		Summary:     "The state of a key, with its collections, reminders, messages and activities.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters:  []parameter{kindParam, kindKeyParam},
		Answer:      "The key, with the first page of what is pending.",
		Errors:      []int{404},
	})
	return op
}

func (operations) DeleteKey() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "DELETE /v1/kinds/{name}/keys/{key}",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Delete the state, the items, the reminders and the history of a key.",
		Description: "The handler is not called. Messages and activities of the key go on.",
		Parameters:  []parameter{kindParam, kindKeyParam},
		Answer:      "They are deleted.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) EraseKey() (op operation.Of[none, *adminwire.Erasing]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/erase/{key}",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Make all that is stored for a key or a run unreadable.",
		Description: "Repeat the request while the answer has next. The key need not exist. A run must have ended.",
		Parameters:  []parameter{kindParam, kindKeyParam, nextParam},
		Answer:      "How far the erasure has got.",
		Errors:      []int{404, 409, 504},
	})
	return op
}

func (operations) ListItems() (op operation.Of[none, *Items]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/keys/{key}/items/{collection}",
		Needs:       operation.ReadStates,
		Summary:     "List the items that a key has in a collection.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters: []parameter{
			kindParam, kindKeyParam,
			{Name: "collection", In: operation.Path, Description: "The name of a collection."},
			{Name: "after", Private: true, Limits: "maxLength=1024", Description: "Only items after the one with this name."},
			limitParam,
		},
		Answer: "A page in the order of the names, by default of up to 100 items.",
		Errors: []int{404},
	})
	return op
}

func (operations) GetHistory() (op operation.Of[none, *History]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/keys/{key}/history",
		Needs:       operation.ReadStates,
		Summary:     "List the last turns of a key that have changed something.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters: []parameter{
			kindParam, kindKeyParam,
			{Name: "before", Type: operation.Number, Description: "Only turns with lower numbers."},
			limitParam,
		},
		Answer: "A page, by default of up to 100 turns, the newest first.",
		Errors: []int{404},
	})
	return op
}

func (operations) ListPublished() (op operation.Of[none, *adminwire.Published]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/keys/{key}/published",
		Needs:       operation.ReadStates,
		Summary:     "List the stored events of a key, also those that are not exposed.",
		Description: "Needs the permission to read states, and is audited. An event is in base64 if the program of this node lacks its type.",
		Parameters: []parameter{
			kindParam, kindKeyParam,
			{Name: "before", Type: operation.Number, Description: "Only events with lower sequence numbers."},
			limitParam,
		},
		Answer: "A page, by default of up to 100 events, the newest first.",
		Errors: []int{404},
	})
	return op
}

func (operations) ListLockedKeys() (op operation.Of[none, *KeyLocks]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/locks",
		Needs:       operation.ReadStates,
		Summary:     "List the keys that transactions have locked.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters: []parameter{
			kindParam,
			{Name: "in_doubt", Type: operation.Flag, Description: "Only those that an operator must decide."},
			afterKeyParam, limitParam,
		},
		Answer: "A page, by default of up to 100 keys.",
		Errors: []int{404},
	})
	return op
}

func (operations) CommitTransaction() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/locks/commit",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Commit a transaction that is in doubt.",
		Description: "The keys before this one follow. It answers 400 if the transaction is not in doubt at the key, and 404 if it has ended.",
		Parameters:  []parameter{kindParam, lockedKeyParam, transactionParam},
		Answer:      "The key is committed and free.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) AbortTransaction() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/locks/abort",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Abort a transaction that is in doubt.",
		Description: "The keys before this one follow. It answers 400 if the transaction is not in doubt at the key, and 404 if it has ended.",
		Parameters:  []parameter{kindParam, lockedKeyParam, transactionParam},
		Answer:      "The key is unchanged and free.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) ListPauses() (op operation.Of[none, *Pauses]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/pauses",
		Needs:       operation.ReadStates,
		Summary:     "List the keys that are paused one by one.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters:  []parameter{kindParam, afterKeyParam, limitParam},
		Answer:      "A page, by default of up to 100 keys.",
		Errors:      []int{404},
	})
	return op
}

func (operations) Pause() (op operation.Of[none, *PauseSet]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/pause",
		Needs:       operation.AdministerKind,
		Summary:     "Stop the turns of a key or of the whole kind.",
		Description: "Requests to a paused key fail without an effect, and all other work waits. It is safe to repeat.",
		Parameters:  []parameter{kindParam, oneKeyParam, allKeysParam},
		Answer:      "It is paused.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) Resume() (op operation.Of[none, *PauseSet]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/resume",
		Needs:       operation.AdministerKind,
		Summary:     "Let a paused key or kind go on.",
		Description: "Resuming a kind leaves the keys paused that were paused one by one.",
		Parameters:  []parameter{kindParam, oneKeyParam, allKeysParam},
		Answer:      "Its own pause is lifted.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) Purge() (op operation.Of[none, *adminwire.Purged]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/purge",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Remove all pending work of a key or of the whole kind.",
		Description: "Repeat the request while the answer has next. The keys are paused from the first request until the last.",
		Parameters: []parameter{
			kindParam, oneKeyParam, allKeysParam,
			{Name: "keep_reminders", Type: operation.Flag, Description: "Leave the reminders."},
			nextParam,
		},
		Answer: "What this request has removed.",
		Errors: []int{404, 504},
	})
	return op
}

func (operations) ListPending() (op operation.Of[none, *PendingPage]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/pending",
		Needs:       operation.ReadStates,
		Summary:     "List reminders, open messages, activities and dead letters.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters: []parameter{
			kindParam, pendingKeyParam, pendingPlaceParam, pendingTypeParam,
			{Name: "stuck", Type: operation.Flag, Description: "Only what is stuck."},
			nextParam, limitParam,
		},
		Answer: "A page, by default of up to 100. It may be empty although others follow.",
		Errors: []int{404},
	})
	return op
}

func (operations) RetryPending() (op operation.Of[none, *adminwire.Resolved]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/pending/retry",
		Needs:       operation.AdministerKind,
		Summary:     "Try again now what has an id, or what is selected and stuck.",
		Description: "Select by id, by key, place and type, or with all. Repeat the request while the answer has next.",
		Parameters:  []parameter{kindParam, pendingIDParam, pendingKeyParam, pendingPlaceParam, pendingTypeParam, allStuckParam, nextParam},
		Answer:      "How many were retried.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) DropPending() (op operation.Of[none, *adminwire.Resolved]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/pending/drop",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Give up what has an id, or what is selected and stuck.",
		Description: "Select as for a retry. A key that waits for a dropped call or activity receives a Failure.",
		Parameters:  []parameter{kindParam, pendingIDParam, pendingKeyParam, pendingPlaceParam, pendingTypeParam, allStuckParam, nextParam},
		Answer:      "How many were dropped.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) ExportKeys() (op operation.Of[none, *adminwire.Exported]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/export",
		Needs:       operation.ReadStates,
		Summary:     "Read the states, items and reminders of a durable kind.",
		Description: "Needs the permission to read states, and is audited. It is no backup.",
		Parameters:  []parameter{kindParam, keyPrefixParam, nextParam},
		Answer:      "A page. It may be empty although others follow.",
		Errors:      []int{404},
	})
	return op
}

func (operations) ImportKeys() (op operation.Of[none, *adminwire.Imported]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/import",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Store lines of an export.",
		Description: "All lines are checked before one is stored. An error names its line, and says if others were stored.",
		Parameters: []parameter{
			kindParam,
			{
				Name: "existing", Limits: "default=refuse,enum=refuse,enum=skip,enum=overwrite",
				Description: "What becomes of a line whose key has a state, items or reminders.",
			},
			{Name: "check", Type: operation.Flag, Description: "Store nothing."},
			{Name: "first_line", Type: operation.Number, Limits: "minimum=1,default=1", Description: "The number of the first line."},
			{Name: "refuse_unknown", Type: operation.Flag, Description: "Store nothing if a line has a field that the kind doesn't know."},
		},
		Upload: operation.Lines,
		Body:   "Up to 4 MiB of JSON Lines, each an ExportLine, for up to 1,000 different keys.",
		Answer: "All lines are stored or skipped.",
		Errors: []int{404, 409, 413, 422, 504},
	})
	return op
}
