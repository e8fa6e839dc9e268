package client

import (
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

func (operations) ListConfig() (op operation.Of[none, *ConfigList]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/config",
		Needs:      operation.ReadOnly,
		Scoped:     true,
		Summary:    "List keys of the cluster's replicated configuration.",
		Parameters: []parameter{prefixParam, afterParam, limitParam, staleParam},
		Answer:     "One page.",
		Errors:     []int{504},
	})
	return op
}

func (operations) GetConfig() (op operation.Of[none, *coordwire.Entry]) {
	op.Spec = declare(spec{
		Route:         "GET /v1/config/{key...}",
		Needs:         operation.ReadOnly,
		Scoped:        true,
		Summary:       "Read a key, linearizably unless stale is given.",
		Parameters:    []parameter{configKeyParam, staleParam},
		Answer:        "The entry.",
		AnswerHeaders: []parameter{{Name: "ETag", Description: "The revision in double quotes."}},
		Errors:        []int{404, 504},
	})
	return op
}

func (operations) PutConfig() (op operation.Of[*ConfigWrite, *ConfigChanged]) {
	op.Spec = declare(spec{
		Route:   "PUT /v1/config/{key...}",
		Needs:   operation.Admin,
		Scoped:  true,
		Summary: "Set a key. With a revision, If-Match or If-None-Match, only if the key has that revision.",
		Parameters: []parameter{
			configKeyParam,
			{
				Name: "revision", Type: operation.Number, NotEmpty: true,
				Description: "Set the key only if it has this revision; 0: if it does not exist.",
			},
			ifMatchParam,
			{Name: "If-None-Match", In: operation.Header, Limits: "enum=*", Description: "The key must not exist: *"},
		},
		Answer:        "The change is committed.",
		AnswerHeaders: []parameter{{Name: "ETag", Description: "The revision in double quotes."}},
		Errors:        []int{412, 413, 415, 422, 504},
	})
	return op
}

func (operations) DeleteConfig() (op operation.Of[none, *ConfigChanged]) {
	op.Spec = declare(spec{
		Route:   "DELETE /v1/config/{key...}",
		Needs:   operation.Admin,
		Scoped:  true,
		Summary: "Delete a key. Deleting a key that does not exist is not an error.",
		Parameters: []parameter{
			configKeyParam,
			{Name: "revision", Type: operation.Number, NotEmpty: true, Description: "Delete the key only if it has this revision."},
			ifMatchParam,
		},
		Answer: "The change is committed. Revision 0 means that there was nothing to delete.",
		Errors: []int{412, 504},
	})
	return op
}

func (operations) ReadConfigKeys() (op operation.Of[none, *coordwire.Reads[Error]]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/read",
		Needs:   operation.ReadOnly,
		Scoped:  true,
		Summary: "Read up to 32 keys, each linearizably. They may be of different revisions.",
		Parameters: []parameter{
			{Name: "keys", Required: true, List: true, Limits: "minItems=1,maxItems=32", Description: "Once for each key."},
		},
		Answer: "For each key its entry, or an error such as not_found.",
		Errors: []int{504},
	})
	return op
}

func (operations) WriteConfigKeys() (op operation.Of[*coordwire.Writes, *coordwire.WriteResults[Error]]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/write",
		Needs:   operation.Admin,
		Scoped:  true,
		Summary: "Apply up to 32 independent puts, deletions and transactions, in any order.",
		Description: "Each write is authorized, limited, counted and audited as a request to its own route would be. " +
			"The node sends each result when it is known, without waiting for slower writes. The body has at most 388 KiB.",
		Answer: "For each write its revision, or an error such as revision_mismatch or unknown_outcome.",
		Errors: []int{413, 415},
	})
	return op
}

func (operations) WatchConfig() (op operation.Of[none, *ConfigEvent]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/watch",
		Needs:   operation.ReadOnly,
		Scoped:  true,
		Slow:    true,
		Summary: "The changes of configuration keys, as server-sent events.",
		Description: "The data of each frame is a ConfigEvent. The ids are REVISION@CLUSTER. " +
			"A stream without a position begins with a reset, the present values and a frame of the type current; " +
			"then each change follows in its order. The same happens if the position is from before a restore, or if the node " +
			"no longer has all changes after it. A node keeps the last changes up to 16 MiB. A node that can't confirm that it " +
			"is up to date refuses a new stream as unavailable after five seconds. It ends an open one after ten, with a frame " +
			"named end: continue on another node.",
		Parameters: []parameter{
			{Name: "key", Limits: "maxLength=256", Description: "Watch this key."},
			{
				Name: "prefix", Limits: "maxLength=256",
				Description: "Watch all keys that begin with it. Without key and prefix all keys are watched.",
			},
			lastEventIDParam,
			{
				Name: "after", Limits: "pattern=^[0-9]+(@.+)?$",
				Description: "The id of the last frame that the client has. A revision alone will do, but then a restore may go unnoticed.",
			},
			followParam,
		},
		Download: operation.Events,
		Answer:   "The changes.",
		Errors:   []int{504},
	})
	return op
}

func (operations) ApplyTxn() (op operation.Of[*coordwire.Txn, *coordwire.TxnResult]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/txn",
		Needs:   operation.Admin,
		Scoped:  true,
		Summary: "Apply puts and deletions of keys at one revision, if all conditions are true.",
		Description: "Otherwise nothing changes, and the error has the code condition_failed and the index of the first false condition. " +
			"A put with a lease that has ended is lease_ended.",
		Answer: "The transaction is committed.",
		Errors: []int{404, 409, 412, 413, 415, 422, 504},
	})
	return op
}

func (operations) GetChanges() (op operation.Of[none, *coordwire.Changes]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/changes",
		Needs:   operation.ReadOnly,
		Scoped:  true,
		Polls:   true,
		Summary: "The changes of keys after a revision, as one answer that may wait for the next change.",
		Description: "Begin with the revision of GET /v1/config, and continue with that of each answer. List the keys again after " +
			"cursor_lost, and when the id of the cluster changes.",
		Parameters: []parameter{
			prefixParam,
			{Name: "after", Type: operation.Number, Required: true, Description: "The revision up to which the client has the changes."},
			{Name: "until", Type: operation.Number, Description: "Also answer as soon as this revision is reached."},
			waitParam,
		},
		Answer: "The changes, which may be none.",
		Errors: []int{410},
	})
	return op
}

func (operations) ListLeases() (op operation.Of[none, *LeaseList]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/leases",
		Needs:   operation.ReadOnly,
		Scoped:  true,
		Summary: "List leases.",
		Parameters: []parameter{
			{Name: "after", Type: operation.Number, Description: "Only leases with a higher id."},
			limitParam,
		},
		Answer: "One page, without keys and claims.",
	})
	return op
}

func (operations) GrantLease() (op operation.Of[*coordwire.Grant, *coordwire.Alive]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/leases",
		Needs:   operation.Admin,
		Scoped:  true,
		Creates: true,
		Summary: "Grant a lease, which ends unless it is kept alive.",
		Answer:  "The lease has begun. Count its time to live from before the request.",
		Errors:  []int{409, 413, 415, 422, 504},
	})
	return op
}

func (operations) GetLease() (op operation.Of[none, *Lease]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/leases/{id}",
		Needs:      operation.ReadOnly,
		Scoped:     true,
		Summary:    "Describe a lease with its keys and claims.",
		Parameters: []parameter{leaseIDParam},
		Answer:     "The lease.",
		Errors:     []int{404},
	})
	return op
}

func (operations) RevokeLease() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/leases/{id}",
		Needs:      operation.Admin,
		Scoped:     true,
		Summary:    "End a lease, delete its keys, and pass its locks on.",
		Parameters: []parameter{leaseIDParam},
		Answer:     "The lease has ended.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) KeepAlive() (op operation.Of[none, *coordwire.Alive]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/leases/{id}/keepalive",
		Needs:      operation.Admin,
		Scoped:     true,
		Summary:    "Renew a lease. Send this three times in each time to live.",
		Parameters: []parameter{leaseIDParam},
		Answer:     "The lease is renewed. Count its time to live from before the request.",
		Errors:     []int{404},
	})
	return op
}

func (operations) KeepAllAlive() (op operation.Of[*coordwire.KeepAlives, *coordwire.KeptAlive]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/keepalive",
		Needs:   operation.Admin,
		Scoped:  true,
		Summary: "Renew up to 1,000 leases.",
		Answer:  "The leases that have not ended are renewed.",
		Errors:  []int{413, 415},
	})
	return op
}

func (operations) ListLocks() (op operation.Of[none, *LockList]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/locks",
		Needs:      operation.ReadOnly,
		Scoped:     true,
		Summary:    "List the locks, semaphores and elections that somebody holds.",
		Parameters: []parameter{prefixParam, afterParam, limitParam},
		Answer:     "One page. Each lock has up to 16 of its claims.",
	})
	return op
}

func (operations) GetLock() (op operation.Of[none, *Lock]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/locks/{name...}",
		Needs:   operation.ReadOnly,
		Scoped:  true,
		Polls:   true,
		Summary: "Show the holders and waiters of a lock, or wait for another leader of an election.",
		Parameters: []parameter{
			lockParam,
			{
				Name: "token", Type: operation.Number,
				Description: "With wait_ms: wait while the first holder has this token; with 0, while there is none.",
			},
			waitParam,
		},
		Answer: "The lock with up to 1,000 claims. One that nobody claims has no holders.",
	})
	return op
}

func (operations) AcquireLock() (op operation.Of[*coordwire.Acquire, *coordwire.Acquired]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/locks/{name...}",
		Needs:   operation.Admin,
		Scoped:  true,
		Polls:   true,
		Summary: "Join the queue of a lock, and get its fencing token.",
		Description: "Repeat the same request after 202, 503 and 504: it keeps the place in the queue, and returns the same token once " +
			"the lock is granted. The claim stays until it is released or its lease ends, also if the client disconnects.",
		Parameters: []parameter{lockParam, waitParam},
		Answer:     "The lock is granted.",
		Accepted:   "The lock is not granted yet, and the token is 0.",
		Errors:     []int{404, 409, 413, 415, 422, 504},
	})
	return op
}

func (operations) ReleaseLock() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:   "DELETE /v1/locks/{name...}",
		Needs:   operation.Admin,
		Scoped:  true,
		Summary: "Release a lock, or leave its queue. A claim that doesn't exist is not an error.",
		Parameters: []parameter{
			lockParam,
			{Name: "lease", Type: operation.Number, Required: true, Description: "The lease of the claim."},
			{Name: "number", Type: operation.Number, NotEmpty: true, Description: "The number of the claim."},
		},
		Answer: "The claim is gone.",
		Errors: []int{504},
	})
	return op
}

func (operations) RaiseTokens() (op operation.Of[*coordwire.Floor, *coordwire.Floor]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/fencing/raise",
		Needs:   operation.Admin,
		Summary: "Make all later fencing tokens higher than a floor, after a restore with a clock that is behind.",
		Answer:  "The floor that is now in effect.",
		Errors:  []int{409, 413, 415, 504},
	})
	return op
}
