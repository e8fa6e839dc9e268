package rawnode

import (
	"fmt"
	"strings"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"
)

// NewLogger returns a logger for etcd raft. Its information is logged as debug output, because the group logs its changes itself.
func NewLogger(log *zap.Logger) raft.Logger { return logger{log} }

// logger formats by itself, because zap's SugaredLogger links an encoder for every type.
type logger struct{ log *zap.Logger }

func (l logger) Debugf(format string, v ...any) {
	if l.log.Core().Enabled(zap.DebugLevel) {
		l.log.Debug(fmt.Sprintf(format, v...))
	}
}

func (l logger) Debug(v ...any)                 { l.log.Debug(fmt.Sprint(v...)) }
func (l logger) Error(v ...any)                 { l.log.Error(fmt.Sprint(v...)) }
func (l logger) Errorf(format string, v ...any) { l.log.Error(fmt.Sprintf(format, v...)) }
func (l logger) Info(v ...any)                  { l.Debug(v...) }
func (l logger) Infof(format string, v ...any)  { l.Debugf(format, v...) }
func (l logger) Warning(v ...any)               { l.log.Warn(fmt.Sprint(v...)) }
func (l logger) Fatal(v ...any)                 { l.Panic(v...) }
func (l logger) Fatalf(format string, v ...any) { l.Panicf(format, v...) }

// Warningf leaves out the loss of the quorum, which the group logs itself.
func (l logger) Warningf(format string, v ...any) {
	if !strings.HasSuffix(format, "quorum is not active") {
		l.log.Warn(fmt.Sprintf(format, v...))
	}
}

// Panic must not return. The panic is the group actor's.
func (l logger) Panic(v ...any)                 { panic(fmt.Sprint(v...)) }
func (l logger) Panicf(format string, v ...any) { panic(fmt.Sprintf(format, v...)) }
