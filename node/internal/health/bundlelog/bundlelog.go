package bundlelog

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/actors"
)

var (
	// plainLoggers never see users' data, so all their fields are kept.
	plainLoggers = []string{"autopilot", "bootstrap", "health", "keeper", "observer", "store", "swim"}
	// mixedLoggers are the node's other loggers. Their messages are constant, but their texts may come from the app.
	mixedLoggers = []string{"admin", "durable", "hosting", "node", "ordinary", "raft", "remote", "repair", "ring", "snapshots"}
	// unnamedMessages are those that package actors logs. An app may use the logger without a name, too.
	unnamedMessages = []string{"actor failed", "work outside of actors panicked"}

	// plainFields have names, addresses and texts that the node has made itself.
	plainFields = []string{
		"address", "admin", "changes", "client", "cluster_id", "code", "details", "finding", "gossip_address", "group", "kind", "method",
		"missing", "next_step", "old_group", "peer", "problems", "remote_address", "stack", "topic", "type",
	}
	plainTypes = []zapcore.FieldType{
		zapcore.BoolType, zapcore.DurationType, zapcore.TimeType, zapcore.Float64Type, zapcore.SkipType,
		zapcore.Int64Type, zapcore.Int32Type, zapcore.Uint64Type, zapcore.Uint32Type,
	}
)

// App is the name of the logger that package cli gives an app.
const App = "app"

const (
	omitted = "(omitted)"
	// maxBytes is the size of the lines that are kept. At least half of it is used.
	maxBytes = 1 << 20
)

// Lines has the end of a log, as JSON. It is safe for concurrent use.
type Lines struct {
	mu  sync.Mutex
	old []byte // the part before
	new []byte // at most maxBytes/2
}

// Follow returns a logger that writes to log, and at the same levels to l.
func (l *Lines) Follow(log *zap.Logger) *zap.Logger {
	encoding := zap.NewProductionEncoderConfig()
	encoding.EncodeTime, encoding.EncodeDuration = zapcore.ISO8601TimeEncoder, zapcore.StringDurationEncoder
	kept := &core{LevelEnabler: log.Core(), encoder: zapcore.NewJSONEncoder(encoding), lines: l, root: log.Name()}
	return log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core { return zapcore.NewTee(c, kept) }))
}

// Bytes returns the lines that are kept.
func (l *Lines) Bytes() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Join([][]byte{l.old, l.new}, nil)
}

func (l *Lines) add(line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.new)+len(line) > maxBytes/2 {
		l.old, l.new = l.new, make([]byte, 0, len(l.new))
	}
	l.new = append(l.new, line[:min(len(line), maxBytes/2)]...)
}

// core filters entries. It encodes the fields of With late, because the name of the logger decides about them.
type core struct {
	zapcore.LevelEnabler
	encoder zapcore.Encoder
	lines   *Lines
	root    string // the name that the app has given its logger
	fields  []zapcore.Field
}

func (c *core) With(fields []zapcore.Field) zapcore.Core {
	with := *c
	with.fields = slices.Concat(c.fields, fields)
	return &with
}

func (c *core) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return checked.AddCore(e, c)
	}
	return checked
}

func (c *core) Write(e zapcore.Entry, fields []zapcore.Field) error {
	name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(e.LoggerName, c.root), "."), ".")
	fields = slices.Concat(c.fields, fields)
	ofMetadata := slices.ContainsFunc(fields, func(f zapcore.Field) bool { return f.Key == "group" && f.String == actors.GroupMeta })
	switch {
	case slices.Contains(plainLoggers, name), name == "raft" && ofMetadata:
	case slices.Contains(mixedLoggers, name), name == "" && slices.Contains(unnamedMessages, e.Message):
		for i, f := range fields {
			if !slices.Contains(plainTypes, f.Type) && !slices.Contains(plainFields, f.Key) {
				fields[i] = zap.String(f.Key, omitted)
			}
		}
	case name == App:
		e.Message, _, _ = strings.Cut(e.Message, ":") // what follows is usually an error, such as a panic that net/http reports
		for i, f := range fields {
			fields[i] = zap.String(f.Key, omitted)
		}
	default:
		return nil
	}
	line, err := c.encoder.EncodeEntry(e, fields)
	if err != nil {
		return err
	}
	defer line.Free()
	c.lines.add(line.Bytes())
	return nil
}

func (*core) Sync() error { return nil }
