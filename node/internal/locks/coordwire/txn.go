package coordwire

import (
	"errors"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// MaxTxnBytes fits the largest transaction, even if JSON escapes every byte of it.
const MaxTxnBytes = 6*512<<10 + 64<<10

// Txn is the body of POST /v1/txn. Keys and values have at most 512 KiB together.
type Txn struct {
	If   []Condition `json:"if,omitempty"`   // at most 128
	Then []Op        `json:"then,omitempty"` // at most 128, which are applied in order
}

// Condition has Key with one of Revision, Value and Exists, or Lock with Token.
type Condition struct {
	Key      *string `json:"key,omitempty"`
	Revision *uint64 `json:"revision,omitempty"` // the key has this revision; 0: it does not exist
	Value
	Exists *bool   `json:"exists,omitempty"`
	Lock   *string `json:"lock,omitempty"`
	Token  *uint64 `json:"token,omitempty"` // the grant with this token holds the lock
}

// Op has Put with Value and perhaps Lease, or Delete, or DeletePrefix.
type Op struct {
	Put *string `json:"put,omitempty"` // the key to set
	Value
	Lease  *uint64 `json:"lease,omitempty"`  // for put: the key ends with this lease
	Delete *string `json:"delete,omitempty"` // the key to delete
	// Delete all keys that begin with it. It must not be empty.
	DeletePrefix *string `json:"delete_prefix,omitempty"`
}

// TxnResult answers a Txn.
type TxnResult struct {
	Revision uint64 `json:"revision"`
	Deleted  int    `json:"deleted"` // the number of keys
}

// CheckText refuses a name that JSON would change.
func CheckText(name string) error {
	if !utf8.ValidString(name) {
		return coordapi.Errorf(coordapi.ErrInvalid, "%.70q is not UTF-8", name)
	}
	return nil
}

// EncodeTxn returns the JSON of a transaction. Its error matches coordapi.ErrInvalid.
func EncodeTxn(t coord.Txn) (Txn, error) {
	out := Txn{If: make([]Condition, len(t.If)), Then: make([]Op, len(t.Then))}
	for i := range t.If {
		c := &t.If[i]
		if err := CheckText(c.Key); err != nil {
			return Txn{}, err
		}
		switch c.Type {
		case coordapi.IfRevision:
			out.If[i] = Condition{Key: &c.Key, Revision: &c.Revision}
		case coordapi.IfValue:
			out.If[i] = Condition{Key: &c.Key, Value: EncodeValue(c.Value)}
		case coordapi.IfExists:
			out.If[i] = Condition{Key: &c.Key, Exists: new(true)}
		case coordapi.IfHeld:
			out.If[i] = Condition{Lock: &c.Key, Token: &c.Token}
		}
	}
	for i := range t.Then {
		op := &t.Then[i]
		if err := CheckText(op.Key); err != nil {
			return Txn{}, err
		}
		switch op.Type {
		case coordapi.OpPut:
			out.Then[i] = Op{Put: &op.Key, Value: EncodeValue(op.Value)}
		case coordapi.OpDelete:
			out.Then[i] = Op{Delete: &op.Key}
		case coordapi.OpDeletePrefix:
			out.Then[i] = Op{DeletePrefix: &op.Key}
		}
		if op.Lease != 0 {
			out.Then[i].Lease = &op.Lease
		}
	}
	return out, nil
}

// Decode checks the shape of each condition and operation. Its error matches coordapi.ErrInvalid.
func (t Txn) Decode() (coord.Txn, error) {
	out := coord.Txn{If: make([]coord.Condition, len(t.If)), Then: make([]coord.Op, len(t.Then))}
	var err error
	for i, c := range t.If {
		if out.If[i], err = c.decode(); err != nil {
			return coord.Txn{}, coordapi.Errorf(coordapi.ErrInvalid, "if[%d]: %v", i, err)
		}
	}
	for i, op := range t.Then {
		if out.Then[i], err = op.decode(); err != nil {
			return coord.Txn{}, coordapi.Errorf(coordapi.ErrInvalid, "then[%d]: %v", i, err)
		}
	}
	return out, nil
}

func count(given ...bool) (n int) {
	for _, g := range given {
		if g {
			n++
		}
	}
	return n
}

func (c Condition) decode() (coord.Condition, error) {
	fields := count(c.Key != nil, c.Revision != nil, c.Given(), c.Exists != nil, c.Lock != nil, c.Token != nil)
	switch {
	case fields != 2:
	case c.Lock != nil && c.Token != nil:
		return coord.Condition{Type: coordapi.IfHeld, Key: *c.Lock, Token: *c.Token}, nil
	case c.Key == nil:
	case c.Revision != nil:
		return coord.Condition{Type: coordapi.IfRevision, Key: *c.Key, Revision: *c.Revision}, nil
	case c.Exists != nil && *c.Exists:
		return coord.Condition{Type: coordapi.IfExists, Key: *c.Key}, nil
	case c.Exists != nil:
		return coord.Condition{Type: coordapi.IfRevision, Key: *c.Key}, nil
	case c.Given():
		value, err := c.Decode()
		return coord.Condition{Type: coordapi.IfValue, Key: *c.Key, Value: value}, err
	}
	return coord.Condition{}, errors.New(`want "key" with one of "revision", "value" and "exists", or "lock" with "token"`)
}

func (op Op) decode() (coord.Op, error) {
	switch {
	case count(op.Put != nil, op.Delete != nil, op.DeletePrefix != nil) != 1:
		return coord.Op{}, errors.New(`want exactly one of "put", "delete" and "delete_prefix"`)
	case op.Put == nil && (op.Given() || op.Lease != nil):
		return coord.Op{}, errors.New(`only "put" has a value and a lease`)
	case op.Delete != nil:
		return coord.Op{Type: coordapi.OpDelete, Key: *op.Delete}, nil
	case op.DeletePrefix != nil:
		return coord.Op{Type: coordapi.OpDeletePrefix, Key: *op.DeletePrefix}, nil
	}
	value, err := op.Decode()
	out := coord.Op{Type: coordapi.OpPut, Key: *op.Put, Value: value}
	if op.Lease != nil {
		if out.Lease = *op.Lease; out.Lease == 0 {
			return out, errors.New(`no lease has the id 0: leave out "lease" for a key that stays`)
		}
	}
	return out, err
}
