//go:build long

package run

import (
	"log/slog"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

func TestActorSystemLogsToTheNodesLog(t *testing.T) {
	core, logs := observer.New(zapcore.DebugLevel)
	log := newActorSystem(zap.New(core)).Logger().With(slog.String("id", "a"))
	log.Info("dead letter")
	log.Warn("slow", slog.Int("ms", 5))
	log.Error("broken")
	var got []string
	for _, e := range logs.All() {
		got = append(got, e.Level.String()+" "+e.Message)
	}
	if len(got) != 2 || got[0] != "warn slow" || got[1] != "error broken" {
		t.Errorf("logged %q", got)
	}
	if fields := logs.All()[0].ContextMap(); fields["id"] != "a" || fields["ms"] != int64(5) {
		t.Errorf("fields %v", fields)
	}
}

func TestActorSystemFollowsTheLogLevel(t *testing.T) {
	level := zap.NewAtomicLevelAt(zap.ErrorLevel)
	core, logs := observer.New(level)
	log := newActorSystem(zap.New(core)).Logger()
	log.Warn("below the level")
	log.Error("broken")
	level.SetLevel(zap.DebugLevel)
	log.Info("dead letter")
	log.Warn("slow")
	if got := logs.All(); len(got) != 2 || got[0].Stack != "" || got[1].Message != "slow" {
		t.Errorf("logged %v", got)
	}
}
