package coord

import (
	"context"
	"errors"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// Txn is a transaction. It changes nothing unless all of its conditions are true.
type Txn struct {
	// If lists the conditions.
	If []Condition
	// Then lists the operations, which are applied in order and at one revision.
	Then []Op
}

// Condition is made by [HasRevision], [HasValue], [Exists], [Missing], [Held] or [Lock.Held].
// The fields that its function doesn't set must stay zero.
type Condition struct {
	Type     coordapi.ConditionType // what is compared
	Key      string                 // for Held, the name of the lock
	Revision uint64                 // for HasRevision
	Value    []byte                 // for HasValue
	Token    uint64                 // for Held
}

// Op is an operation of a transaction, and is made by [Put], [PutWithLease], [Delete] or [DeletePrefix].
// The fields that its function doesn't set must stay zero.
type Op struct {
	Type  coordapi.OpType // what is done
	Key   string          // for DeletePrefix, the prefix
	Value []byte          // for Put and PutWithLease
	Lease uint64          // for PutWithLease
}

// TxnResult is the result of a transaction whose conditions were true.
type TxnResult struct {
	Revision uint64 // of all its changes
	Deleted  int    // the number of keys that it has deleted
}

// ConditionError is the error of a transaction with a false condition.
type ConditionError struct {
	Index   int // of the first false condition in Txn.If
	Message string
}

func (e *ConditionError) Error() string { return e.Message }

// Unwrap returns [ErrConditionFailed].
func (e *ConditionError) Unwrap() error { return ErrConditionFailed }

// HasRevision is true if the last write of a key has the revision. 0 means that it doesn't exist.
func HasRevision(key string, revision uint64) Condition {
	return Condition{Type: coordapi.IfRevision, Key: key, Revision: revision}
}

// HasValue is true if a key exists and has the value.
func HasValue(key string, value []byte) Condition {
	return Condition{Type: coordapi.IfValue, Key: key, Value: value}
}

// Exists is true if a key exists.
func Exists(key string) Condition { return Condition{Type: coordapi.IfExists, Key: key} }

// Missing is true unless a key exists.
func Missing(key string) Condition { return HasRevision(key, 0) }

// Held is true while the grant with the token holds a lock, a semaphore or an election.
func Held(name string, token uint64) Condition {
	return Condition{Type: coordapi.IfHeld, Key: name, Token: token}
}

// Put sets a key. If the key had a lease, it no longer ends with it.
func Put(key string, value []byte) Op { return PutWithLease(key, value, 0) }

// PutWithLease sets a key that is deleted when a lease ends. If that has ended already, the
// transaction fails with [ErrLeaseEnded].
func PutWithLease(key string, value []byte, lease uint64) Op {
	return Op{Type: coordapi.OpPut, Key: key, Value: value, Lease: lease}
}

// Delete deletes a key if it exists.
func Delete(key string) Op { return Op{Type: coordapi.OpDelete, Key: key} }

// DeletePrefix deletes all keys that begin with a prefix, which must not be empty. The cluster's
// own keys, which begin with "cluster$", stay.
func DeletePrefix(prefix string) Op { return Op{Type: coordapi.OpDeletePrefix, Key: prefix} }

// Txn applies a transaction at most once. If a condition is false, the error is a *[ConditionError].
func (c *Client) Txn(ctx context.Context, t Txn) (TxnResult, error) {
	result, err := c.backend.Txn(ctx, t)
	if failed, ok := errors.AsType[*coordapi.ConditionError](err); ok {
		err = (*ConditionError)(failed)
	}
	return TxnResult(result), err
}

// Put sets a key, and returns the revision of the write.
func (c *Client) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	return c.write(ctx, Put(key, value))
}

// Delete deletes a key if it exists.
func (c *Client) Delete(ctx context.Context, key string) error {
	_, err := c.write(ctx, Delete(key))
	return err
}

func (c *Client) write(ctx context.Context, op Op) (uint64, error) {
	result, err := c.Txn(ctx, Txn{Then: []Op{op}})
	return result.Revision, err
}
