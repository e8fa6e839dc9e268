package run

import (
	"fmt"
	"io"
	"log/slog"
	"math"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/exp/zapslog"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
)

// nodeLog is the log of a node, whose level can change.
type nodeLog struct {
	*zap.Logger
	level zap.AtomicLevel
	queue *spool.Queue
}

// newLogger writes one line for each event. It adds no stack traces: the errors of a node have causes outside its code.
func newLogger(cfg config.Log, w io.Writer, others ...zapcore.Core) (*nodeLog, error) {
	level, err := zapcore.ParseLevel(cfg.Level)
	if err != nil {
		return nil, fmt.Errorf("log.level: %w", err)
	}
	encoding := zap.NewProductionEncoderConfig()
	encoding.EncodeTime = zapcore.ISO8601TimeEncoder
	encoding.EncodeDuration = zapcore.StringDurationEncoder
	encoder := zapcore.NewJSONEncoder(encoding)
	if cfg.Format == "console" {
		encoder = zapcore.NewConsoleEncoder(encoding)
	}
	l := &nodeLog{level: zap.NewAtomicLevelAt(level)}
	own := zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(w)), l.level)
	l.Logger, l.queue = spool.Zap(zap.New(zapcore.NewTee(append(others, own)...)))
	return l, nil
}

// control lets the node change the level, and add its recent lines to debug bundles.
func (l *nodeLog) control() node.Option { return node.WithLogControl(l.level) }

// newSlog returns a logger of the standard library that writes to core, without stack traces.
func newSlog(core zapcore.Core, name string) *slog.Logger {
	return slog.New(zapslog.NewHandler(core, zapslog.WithName(name), zapslog.AddStacktraceAt(math.MaxInt)))
}

// newActorSystem returns an actor system whose own warnings and errors go to the node's log. What
// it logs below that, such as each message to an actor that has stopped, is of no use to operators.
func newActorSystem(log *zap.Logger) *actor.ActorSystem {
	// zap ignores a fixed level that is below the log's current one.
	warnings := log.WithOptions(zap.IncreaseLevel(zap.LevelEnablerFunc(func(l zapcore.Level) bool {
		return l >= zap.WarnLevel && log.Core().Enabled(l)
	})))
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return newSlog(warnings.Core(), "protoactor")
	}))
	actors.ShrinkRegistry(system)
	return system
}
