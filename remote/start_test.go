package remote

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// Programs for protoactor-go's remote ignore the result of Start, so the log must have the reason.
func TestStartLogsWhyItFailed(t *testing.T) {
	first := startPlain(t)
	_, port, err := first.ProcessRegistry.ActorSystem.GetHostPort()
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.NewTextHandler(&log, nil)) }))
	second := NewRemote(system, Configure("127.0.0.1", port, WithDevTLS()))
	err = second.Start()
	system.Shutdown()
	reason, isBind := errors.AsType[*os.SyscallError](err) // each system has its own words for a port that is in use
	if !isBind || reason.Syscall != "bind" || !strings.Contains(log.String(), "remote not started") || !strings.Contains(log.String(), reason.Error()) {
		t.Fatalf("Start returned %v and logged %q", err, log.String())
	}
}

// A program may send many messages in a loop before the connection to the peer is open.
func TestDefaultQueueHoldsALoopOfSmallMessages(t *testing.T) {
	await.Medium(t)
	const count = 100_000
	w, a, b := pair(t)
	got := b.collect("x")
	message := text(strings.Repeat("x", 400))
	for range count {
		a.Root.Send(b.at("x"), message)
	}
	w.runFor(10 * time.Second)
	if arrived := len(got.Take()); arrived != count {
		t.Fatalf("%d of %d messages arrived", arrived, count)
	}
}
