// Package destructive writes the line that each destructive operation leaves in a node's log, so that an operator can
// find out who has deleted something. The line is the same for the admin API, for Kafka's protocol and for Go.
package destructive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"runtime"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// Succeeded is the result of an operation that has taken effect.
const Succeeded = "ok"

// Line describes an operation that has ended.
type Line struct {
	// Operation is a route of the admin API, a request of Kafka's, or a function of Go.
	Operation string
	// Target names a topic, a kind, a group or a node. It never contains a key, because no erasure reaches the log.
	Target string
	// Detail is optional.
	Detail string
	// By is the token, the user of the machine, or the function that has asked. Client is its address, if it has one.
	By, Client string
	// Result is Succeeded, or the code of an error.
	Result string
}

// Write logs the line.
func (l Line) Write(log *zap.Logger) {
	optional := func(name, value string) zap.Field {
		if value == "" {
			return zap.Skip()
		}
		return zap.String(name, value)
	}
	log.Info("destructive operation",
		zap.String("operation", l.Operation),
		optional("target", l.Target),
		optional("detail", l.Detail),
		zap.String("by", l.By),
		optional("client", l.Client),
		zap.String("result", l.Result))
}

// Client names the caller of a server, who has a token, or is a user of the machine, or neither.
func Client(token, user string) string {
	switch {
	case token != "":
		return "token " + token
	case user != "":
		return "user " + user
	}
	return "anonymous"
}

type loggedKey struct{}

// LoggedByServer returns a context in which [LogCall] does nothing. A server uses it for the calls that it makes for
// a client, because it writes their lines itself.
func LoggedByServer(ctx context.Context) context.Context {
	return context.WithValue(ctx, loggedKey{}, true)
}

// LogCall logs a call of our Go API that has ended with err, and names the app's function that has made it.
// system may be nil.
func LogCall(ctx context.Context, system *actor.ActorSystem, line Line, err error) {
	if system == nil || ctx.Value(loggedKey{}) != nil {
		return
	}
	node, ok := actors.From(system)
	if !ok {
		return
	}
	line.By = callingFunction()
	switch {
	case err == nil:
		line.Result = Succeeded
	case errors.Is(err, partition.ErrUnknownOutcome):
		line.Result = "unknown_outcome"
	default:
		line.Result = "failed" // the text may quote a key
	}
	line.Write(node.Log().Named("node"))
}

const (
	ourModule = "github.com/hupe1980/rivven-cluster/"
	// maxDepth is more than the number of our own functions between an app and LogCall.
	maxDepth = 16
)

// callingFunction returns the innermost function on the stack that isn't ours, as in "main.cleanUp (jobs.go:42)".
func callingFunction() string {
	var stack [maxDepth]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	var caller runtime.Frame
	for {
		frame, more := frames.Next()
		if frame.Function != "runtime.goexit" { // otherwise one of our own goroutines has made the call
			caller = frame
		}
		isOurs := strings.HasPrefix(frame.Function, ourModule) && !strings.HasSuffix(frame.File, "_test.go")
		if !isOurs || !more {
			return fmt.Sprintf("%s (%s:%d)", caller.Function, path.Base(caller.File), caller.Line)
		}
	}
}
