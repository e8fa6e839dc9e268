//go:build long

package main

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestStore(t *testing.T) {
	key := func(r *rand.Rand) string { return fmt.Sprint("key-", r.IntN(50)) }
	testkit.Run(t, testkit.MachineScenario(testkit.Machine{
		New: newStore,
		Command: func(r *rand.Rand) proto.Message {
			value := structpb.NewStringValue(fmt.Sprint(r.Int()))
			return &structpb.Struct{Fields: map[string]*structpb.Value{key(r): value}}
		},
		Query: func(r *rand.Rand) proto.Message { return wrapperspb.String(key(r)) },
	}))
}
