package ringactor_test

import (
	"context"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// early is like a generated message while the variables of its own package are initialized.
type early struct{}

func (*early) ProtoReflect() protoreflect.Message { panic("the init functions have not run") }

func TestKindCanBeAVariableBesideItsMessages(t *testing.T) {
	kind := ringactor.Durable("early",
		func(*ringactor.Turn, *early, proto.Message) (proto.Message, error) { return nil, nil },
		ringactor.Activity(func(_ context.Context, _ string, m *early) (*early, error) { return m, nil }))
	if kind.With(ringactor.Partitions(1)).Open == nil {
		t.Error("the kind has no replicas")
	}
}
