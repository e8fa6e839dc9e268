package actors

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
)

func TestProtoactorOfGoModIsSupported(t *testing.T) {
	if err := CheckProtoactor(); err != nil {
		t.Error(err)
	}
	mod, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(mod), protoactorModule+" "+protoactorVersion) {
		t.Errorf("errors recommend %s, which go.mod doesn't require: update protoactorVersion", protoactorVersion)
	}
}

func TestChangedPrivateFieldNamesTheVersionToUse(t *testing.T) {
	for change, err := range map[string]error{
		"renamed":  findField[actor.PID, *actor.Process]("process").err,
		"retyped":  findField[actor.PID, actor.Process]("p").err,
		"embedded": findField[struct{ *actor.PID }, *actor.Process]("p").err,
	} {
		if err == nil || !strings.Contains(err.Error(), "go get "+protoactorModule+"@"+protoactorVersion) {
			t.Errorf("%s: got %v, want the version to use", change, err)
		}
	}
}

func TestUnsupportedProtoactorSpawnsNothing(t *testing.T) {
	defer func(before error) { errProtoactor = before }(errProtoactor)
	errProtoactor = findField[actor.PID, *actor.Process]("process").err
	props := actor.PropsFromFunc(func(actor.Context) {}, Gated())
	if _, err := actor.NewActorSystem().Root.SpawnNamed(props, "a"); !errors.Is(err, errProtoactor) {
		t.Errorf("got %v, want %v", err, errProtoactor)
	}
}
