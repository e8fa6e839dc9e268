package testkit_test

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var errNoSuchKey = &consensus.Refusal{Reason: "not_found", Message: "no such key"}

// store is an app's state machine. Its commands are "put KEY VALUE" and "delete KEY", and a query is a key.
type store struct{ values map[string]string }

func newStore() *store { return &store{values: map[string]string{}} }

func (s *store) Apply(e consensus.Entry) (proto.Message, error) {
	words := strings.Fields(e.Command.(*wrapperspb.StringValue).GetValue())
	switch _, exists := s.values[words[1]]; {
	case words[0] == "put":
		s.values[words[1]] = words[2]
	case exists:
		delete(s.values, words[1])
	default:
		return nil, errNoSuchKey
	}
	return nil, nil
}

func (s *store) Query(key proto.Message) (proto.Message, error) {
	value, exists := s.values[key.(*wrapperspb.StringValue).GetValue()]
	if !exists {
		return nil, errNoSuchKey
	}
	return wrapperspb.String(value), nil
}

// Snapshot writes the map in any order.
func (s *store) Snapshot() (io.WriterTo, error) {
	var b bytes.Buffer
	return &b, gob.NewEncoder(&b).Encode(s.values)
}

func (s *store) Restore(r io.Reader) error { return gob.NewDecoder(r).Decode(&s.values) }

// storeMachine tells the kit what the store's users do.
func storeMachine(newMachine func() consensus.Machine) testkit.Machine {
	return testkit.Machine{
		New: newMachine,
		Command: func(r *rand.Rand) proto.Message {
			if r.IntN(4) == 0 {
				return wrapperspb.String(fmt.Sprint("delete k", r.IntN(30)))
			}
			return wrapperspb.String(fmt.Sprintf("put k%d %d", r.IntN(30), r.IntN(1000)))
		},
		Query: func(r *rand.Rand) proto.Message { return wrapperspb.String(fmt.Sprint("k", r.IntN(30))) },
	}
}

// A key-value store runs on three nodes of package raftnode, through faults and snapshots.
func ExampleMachineScenario() {
	_ = func(t *testing.T) {
		testkit.Run(t, testkit.MachineScenario(storeMachine(func() consensus.Machine { return newStore() })))
	}
}
