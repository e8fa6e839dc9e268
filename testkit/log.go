package testkit

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/actors"
)

// logLines is how many warnings and errors of the product a failure shows at most.
const logLines = 40

// productLog keeps the last warnings and errors that the nodes logged.
type productLog struct {
	world *World
	lines []string
	// takers get the fields of the lines with a message, which are then not kept.
	takers map[string]func(fields map[string]any)
}

func newProductLog(w *World) *productLog {
	return &productLog{world: w, takers: map[string]func(map[string]any){}}
}

func (l *productLog) logger(n *Node) *zap.Logger { return zap.New(&logCore{log: l, node: n}) }

func (l *productLog) add(n *Node, e zapcore.Entry, fields []zapcore.Field) {
	encoder := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(encoder)
	}
	if take := l.takers[e.Message]; take != nil {
		take(encoder.Fields)
		return
	}
	var text strings.Builder
	fmt.Fprintf(&text, "t=%.6fs #%d n%d %s %s: %s", l.world.Now().Seconds(), l.world.Steps(), n.ID(), e.Level, e.LoggerName, e.Message)
	for _, key := range slices.Sorted(maps.Keys(encoder.Fields)) {
		fmt.Fprintf(&text, " %s=%v", key, encoder.Fields[key])
	}
	if len(l.lines) == logLines {
		l.lines = slices.Delete(l.lines, 0, 1)
	}
	l.lines = append(l.lines, text.String())
	switch e.Message {
	case replicaHalted:
		n.halted(fmt.Sprint(encoder.Fields["reason"]))
	case notSent, notTaken:
		if encoder.Fields["group"] == actors.GroupMeta && strings.Contains(text.String(), syscall.EIO.Error()) {
			n.snapshotFailed = l.world.observed.group(actors.GroupMeta).Last()
		}
		unencodable := e.Message == notSent || strings.Contains(text.String(), "invalid UTF-8")
		if load := l.world.scenario.Workload; unencodable && load.Callers+load.Accounts+load.Groups > 0 {
			l.world.Fail("everything can be encoded", "%s", text.String())
		}
	case replicaRebuilt:
		l.world.Count("replica rebuilt")
	case stateDiffers:
		l.world.Fail("raft: one state at an index", "%s", text.String())
	}
}

// replicaHalted is the log message of a Raft replica that stops for good.
const replicaHalted = "replica halted, it takes no further part in the group"

// replicaRebuilt is the log message of a replica that runs again after damage.
const replicaRebuilt = "damaged replica rebuilt from the leader's snapshot: check the disk"

// stateDiffers is the log message of a Raft replica whose state has another digest than that of another replica at the same index.
const stateDiffers = "the state differs from another replica's"

// The log messages about a message that is too large or can't be encoded, and about a snapshot
// that has failed.
const (
	notSent  = "message not sent"
	notTaken = "snapshot not taken"
)

// logCore is the logger of one node.
type logCore struct {
	log    *productLog
	node   *Node
	fields []zapcore.Field
}

func (c *logCore) Enabled(l zapcore.Level) bool { return l >= zapcore.WarnLevel }

func (c *logCore) With(fields []zapcore.Field) zapcore.Core {
	return &logCore{c.log, c.node, slices.Concat(c.fields, fields)}
}

func (c *logCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return checked.AddCore(e, c)
	}
	return checked
}

func (c *logCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	c.log.add(c.node, e, slices.Concat(c.fields, fields))
	return nil
}

func (c *logCore) Sync() error { return nil }
