package ringactor_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// lateMessage is like a generated message: it can be inspected only after init has run.
type lateMessage struct{}

var lateType protoreflect.MessageType

func init() { lateType = wrapperspb.String("").ProtoReflect().Type() }

func (*lateMessage) ProtoReflect() protoreflect.Message { return lateType.Zero() }

var lateKind = ringactor.Durable[*wrapperspb.StringValue]("late", nil,
	ringactor.Expose[*lateMessage, *lateMessage](), ringactor.ExposeEvent[*lateMessage](), ringactor.ExposeEvent[*lateMessage]())

type idleNode struct{ system *actor.ActorSystem }

func (n idleNode) System() *actor.ActorSystem { return n.system }

func TestCopiesOfAKindExposeTheirOwnMessages(t *testing.T) {
	system := actor.NewActorSystem()
	defer system.Shutdown()
	for want, kind := range map[string]ringactor.Kind{
		"StringValue":             lateKind,
		"StringValue, BoolValue":  lateKind.With(ringactor.Expose[*wrapperspb.BoolValue, *lateMessage]()),
		"StringValue, BytesValue": lateKind.With(ringactor.Expose[*wrapperspb.BytesValue, *lateMessage]()),
	} {
		w := httptest.NewRecorder()
		ringactor.Handler(idleNode{system}, kind).ServeHTTP(w, httptest.NewRequest("POST", "/v1/kinds/late/keys/k/Other", nil))
		if !strings.Contains(w.Body.String(), "its messages: "+want+`"`) {
			t.Errorf("got %s, want the messages %s", w.Body, want)
		}
	}
}

func TestDocumentOffersOnlyWhatAKindTakes(t *testing.T) {
	system := actor.NewActorSystem()
	defer system.Shutdown()
	exposed := []ringactor.KindOption{ringactor.Expose[*lateMessage, *lateMessage](), ringactor.ExposeEvent[*lateMessage]()}
	for _, c := range []struct {
		kind           ringactor.Kind
		calls, durable bool
	}{
		{lateKind, true, true},
		{ringactor.Actors("room", actor.PropsFromFunc(func(actor.Context) {}), exposed...), true, false},
		{ringactor.Machine("ledger", nil, exposed...), false, false},
	} {
		w := httptest.NewRecorder()
		ringactor.Handler(idleNode{system}, c.kind).ServeHTTP(w, httptest.NewRequest("GET", "/v1/kinds/openapi.json", nil))
		for text, want := range map[string]bool{"{key}/StringValue": c.calls, "Idempotency-Key": c.durable, "/events": c.durable} {
			if strings.Contains(w.Body.String(), text) != want {
				t.Errorf("the document of %s has %q: %t", c.kind.Name, text, !want)
			}
		}
	}
}
