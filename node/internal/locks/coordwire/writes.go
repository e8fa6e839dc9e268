package coordwire

// MaxWrites is the number of writes in one POST /v1/write.
const MaxWrites = 32

// Writes is the body of POST /v1/write.
type Writes struct {
	Writes []Write `json:"writes" jsonschema:"maxItems=32"`
}

// Write has a key with put or delete, or else a transaction.
type Write struct {
	Key    string       `json:"key,omitempty"`
	Put    *ConfigWrite `json:"put,omitempty"`
	Delete *Deletion    `json:"delete,omitempty"`
	Txn    *Txn         `json:"txn,omitempty"`
	// The node stops trying after this time, or at its own time limit if that comes first.
	TimeoutMillis uint32 `json:"timeout_ms,omitempty"`
}

// IsWellFormed reports whether the write asks for exactly one thing.
func (w Write) IsWellFormed() bool {
	return count(w.Put != nil, w.Delete != nil, w.Txn != nil) == 1 && (w.Key == "") == (w.Txn != nil)
}

// Deletion deletes the key of a Write.
type Deletion struct {
	Revision *uint64 `json:"revision,omitempty"` // delete only if the key has this revision
}

// WriteResults answers POST /v1/write, in the order in which the writes have ended.
//
// E is client.Error, whose package imports this one.
type WriteResults[E any] struct {
	Results []WriteResult[E] `json:"results"`
}

// WriteResult is the outcome of one write, which is committed unless there is an error.
type WriteResult[E any] struct {
	Index    int    `json:"index"`              // of the write in the request, from 0
	Revision uint64 `json:"revision,omitempty"` // absent if there was nothing to delete
	Deleted  int    `json:"deleted,omitempty"`  // the number of keys that a transaction has deleted
	Error    *E     `json:"error,omitempty"`
}
