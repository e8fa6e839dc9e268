//go:build !race

package metadata

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// A state takes as many records as its limit says, refuses one more, and can still be restored.
// The test has one goroutine, and would take ten times as long with the race detector.
func TestStateAtItsLimits(t *testing.T) {
	await.Medium(t)
	for name, c := range map[string]struct {
		limit  uint64
		create func(i uint64) proto.Message
	}{
		"nodes":            {MaxNodes - 1, func(i uint64) proto.Message { return &RegisterNode{Node: node(i + 2)} }},
		"keys":             {MaxConfigKeys, func(i uint64) proto.Message { return &SetConfig{Key: fmt.Sprint(i)} }},
		"leases":           {MaxLeases - 1, func(uint64) proto.Message { return &GrantLease{TtlMs: 1000} }},
		"claims":           {maxClaims, func(i uint64) proto.Message { return &AcquireLock{Lock: fmt.Sprint(i), Lease: 1001, Limit: 1} }},
		"claims of a lock": {maxLockClaims, func(i uint64) proto.Message { return &AcquireLock{Lock: "a", Lease: 1001, Number: i, Limit: 1} }},
		"kinds": {MaxKinds, func(i uint64) proto.Message {
			return &CreateKind{
				Name: fmt.Sprint(i), Type: KindMachine, ReplicationFactor: 1,
				Partitions: []*KindReplicas{{Replicas: on(1)}},
			}
		}},
		"topics": {MaxTopics, func(i uint64) proto.Message {
			return &CreateTopic{
				Name: fmt.Sprint(i), Id: binary.BigEndian.AppendUint64(topicID(1)[8:], i), ReplicationFactor: 1, MinIsr: 1,
				Assignments: []*Assignment{{Replicas: []uint64{1}, Leader: 1}},
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newEpoch(t)
			w.grant()
			for i := range c.limit {
				w.must(c.create(i))
			}
			w.refused(ReasonLimit, c.create(c.limit))
			if name == "keys" {
				w.refused(ReasonLimit, doing(putting("another", "", 0)))
			}
			if restored, err := ReadState(bytes.NewReader(written(t, w.state))); err != nil || restored.Digest() != w.state.Digest() {
				t.Errorf("the restored state differs: %v", err)
			}
		})
	}
}
