package metadata

import (
	"bytes"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
)

func (c *Txn) validate() error {
	conditions, operations := c.GetConditions(), c.GetOperations()
	switch {
	case len(conditions)+len(operations) == 0:
		return refuse(ReasonInvalid, "the transaction has no condition and no operation")
	case len(conditions) > maxTxnParts || len(operations) > maxTxnParts:
		return refuse(ReasonInvalid, "the transaction has %d conditions and %d operations, want at most %d of each", len(conditions), len(operations), maxTxnParts)
	}
	size := 0
	for i, x := range conditions {
		if err := x.check(); err != nil {
			return refuse(ReasonInvalid, "condition %d: %v", i, err)
		}
		size += len(x.Key) + len(x.Value)
	}
	for i, x := range operations {
		if err := x.check(); err != nil {
			return refuse(ReasonInvalid, "operation %d: %v", i, err)
		}
		size += len(x.Key) + len(x.Value)
	}
	if size > MaxTxnBytes {
		return refuse(ReasonInvalid, "the keys and values of the transaction have %d bytes, want at most %d", size, MaxTxnBytes)
	}
	return nil
}

// isNewer reports whether a transaction has a type of condition or operation from a later version.
func (c *Txn) isNewer() bool {
	for _, x := range c.GetConditions() {
		if x.GetType() > Condition_HELD {
			return true
		}
	}
	for _, x := range c.GetOperations() {
		if x.GetType() > Operation_DELETE_PREFIX {
			return true
		}
	}
	return false
}

func (x *Condition) check() error {
	switch typ := x.GetType(); {
	case typ < Condition_REVISION || typ > Condition_HELD:
		return refuse(ReasonInvalid, "its type is missing or unknown")
	case x.Revision != 0 && typ != Condition_REVISION, len(x.Value) > 0 && typ != Condition_VALUE, x.Token != 0 && typ != Condition_HELD:
		return refuse(ReasonInvalid, "it has a field that its type doesn't use")
	case typ == Condition_HELD && x.Token == 0:
		return refuse(ReasonInvalid, "the token is missing")
	case typ == Condition_HELD:
		return ValidLockName(x.Key)
	}
	return checkKeyAndValue(x.Key, x.Value)
}

func (x *Operation) check() error {
	switch typ := x.GetType(); {
	case typ < Operation_PUT || typ > Operation_DELETE_PREFIX:
		return refuse(ReasonInvalid, "its type is missing or unknown")
	case typ != Operation_PUT && (len(x.Value) > 0 || x.Lease != 0):
		return refuse(ReasonInvalid, "a deletion can't have a value or a lease")
	case strings.HasPrefix(x.Key, clusterKeys):
		return refuse(ReasonInvalid, "key %.50q is reserved: keys must not start with %s", x.Key, clusterKeys)
	}
	return checkKeyAndValue(x.Key, x.Value)
}

func checkKeyAndValue(key string, value []byte) error {
	if len(value) > MaxConfigValue {
		return refuse(ReasonInvalid, "the value has %d bytes, want at most %d", len(value), MaxConfigValue)
	}
	return ValidConfigKey(key)
}

func (s *transition) txn(c *Txn) (proto.Message, error) {
	applied := &TxnApplied{Revision: s.index}
	for i, condition := range c.Conditions {
		if why := s.whyFalse(condition); why != "" {
			applied.Failure, applied.FailedCondition = fmt.Sprintf("condition %d is false: %s", i, why), uint32(i)
			return applied, nil
		}
	}
	for _, op := range c.Operations {
		before := treeOf(s.config).Len()
		switch op.Type {
		case Operation_PUT:
			if err := s.putKey(op); err != nil {
				return nil, err
			}
			continue
		case Operation_DELETE_PREFIX:
			s.deletePrefix(op.Key)
		case Operation_DELETE:
			if s.Config(op.Key) != nil {
				s.deleteKey(op.Key)
			}
		}
		applied.Deleted += uint32(before - treeOf(s.config).Len())
	}
	return applied, nil
}

// whyFalse returns "" for a condition that is true.
func (s State) whyFalse(c *Condition) string {
	if c.Type == Condition_HELD {
		if s.holds(c.Key, c.Token) {
			return ""
		}
		return fmt.Sprintf("token %d doesn't hold lock %q", c.Token, c.Key)
	}
	switch e := s.Config(c.Key); {
	case c.Type == Condition_REVISION && c.Revision == 0 && e != nil:
		return fmt.Sprintf("key %q exists, with revision %d", c.Key, e.GetRevision())
	case c.Type == Condition_REVISION && e.GetRevision() != c.Revision:
		return fmt.Sprintf("key %q has revision %d, not %d", c.Key, e.GetRevision(), c.Revision)
	case c.Type != Condition_REVISION && e == nil:
		return fmt.Sprintf("key %q does not exist", c.Key)
	case c.Type == Condition_VALUE && !bytes.Equal(e.Value, c.Value):
		return fmt.Sprintf("key %q has another value", c.Key)
	}
	return ""
}

func (s *transition) putKey(op *Operation) error {
	if op.Lease != 0 {
		if _, err := s.liveLease(op.Lease); err != nil {
			return err
		}
	}
	if err := s.checkRoomFor(op.Key); err != nil {
		return err
	}
	s.writeKey(&ConfigEntry{Key: op.Key, Value: bytes.Clone(op.Value), Revision: s.index, Lease: op.Lease})
	return nil
}

func (s *transition) deletePrefix(prefix string) {
	for _, e := range treeOf(s.config).From(name(prefix)) {
		if !strings.HasPrefix(e.Key, prefix) {
			return
		}
		if !strings.HasPrefix(e.Key, clusterKeys) {
			s.deleteKey(e.Key)
		}
	}
}
