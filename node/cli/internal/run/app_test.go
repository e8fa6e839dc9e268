//go:build long

package run

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestDrainTimeoutAllowsTwiceForTheSlowestKind(t *testing.T) {
	props := actor.PropsFromFunc(func(actor.Context) {})
	app := App{Kinds: []ringactor.Kind{ringactor.Actors("quick", props)}}
	if got := app.drainTimeout(); got != 30*time.Second {
		t.Errorf("without a stop timeout, a drain may take %v", got)
	}
	app.Kinds = append(app.Kinds,
		ringactor.Actors("slowest", props, ringactor.StopTimeout(time.Minute)),
		ringactor.Singleton("slow", props, ringactor.StopTimeout(10*time.Second)))
	if got := app.drainTimeout(); got != 150*time.Second {
		t.Errorf("with a stop timeout of a minute, a drain may take %v", got)
	}
}
