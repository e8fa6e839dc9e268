package routesuite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// idleTime lets the groups quiesce and the cluster calm down before a kill.
const idleTime = 3 * time.Second

func ordinaryNumbers() ringactor.Kind {
	return ringactor.Actors(grainKind, actor.PropsFromProducer(func() actor.Actor { return &grain{} }))
}

// announcer is a singleton that writes the id of its process to a file.
func announcer(j job) ringactor.Kind {
	return ringactor.SingletonFunc("announcer", func(ctx context.Context, _ ringactor.Node, _ uint64) error {
		if err := os.WriteFile(filepath.Join(j.Dir, "singleton"), []byte(strconv.Itoa(os.Getpid())), 0o600); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// awaitSingleton returns the process of the singleton, once that is another than the given one.
func awaitSingleton(ctx context.Context, j job, not int) (int, error) {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline) && ctx.Err() == nil; time.Sleep(time.Millisecond) {
		text, _ := os.ReadFile(filepath.Join(j.Dir, "singleton")) // it may be missing or empty yet
		if id, err := strconv.Atoi(string(text)); err == nil && id != not {
			return id, nil
		}
	}
	return 0, errors.New("the singleton doesn't run")
}

// singletonOutage kills the server of the singleton at a random time, and measures until it runs again.
func singletonOutage(ctx context.Context, j job) (runner.Sample, error) {
	if _, err := awaitSingleton(ctx, j, 0); err != nil {
		return runner.Sample{}, err
	}
	time.Sleep(idleTime + rand.N(time.Second)) //nolint:gosec // only spreads the kills between heartbeats
	server, err := awaitSingleton(ctx, j, 0)
	if err != nil {
		return runner.Sample{}, err
	}
	victim, err := os.FindProcess(server)
	if err == nil {
		err = victim.Kill()
	}
	if err != nil {
		return runner.Sample{}, fmt.Errorf("killing process %d: %w", server, err)
	}
	killed := time.Now()
	_, err = awaitSingleton(ctx, j, server)
	return runner.Sample{Value: float64(time.Since(killed).Microseconds()) / 1000}, err
}
