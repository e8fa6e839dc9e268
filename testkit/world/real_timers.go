package world

import (
	"runtime"
	"strings"
)

// ActorWithRealTimer names the first actor that has ended a turn with a receive timeout, or for which one of protoactor's timers
// has fired. It returns "" if there is none. Outside of [World.RunInBubble] those timers run in real time, and their messages are dropped.
func (w *World) ActorWithRealTimer() string {
	if m := w.withRealTimer.Load(); m != nil {
		return m.String()
	}
	return ""
}

// isRealTimer reports whether the calling goroutine is that of one of protoactor's timers. It runs beside the world's own, so it must
// not touch the world.
func isRealTimer() bool {
	var stack [32]uintptr // a timer's is shorter
	depth := runtime.Callers(1, stack[:])
	if depth == len(stack) {
		return false
	}
	first := runtime.FuncForPC(stack[depth-2] - 1).Name() // the last frame is runtime.goexit
	return strings.Contains(first, "protoactor-go/scheduler.") || strings.Contains(first, "receiveTimeoutHandler") ||
		strings.Contains(first, ".(*TimerScheduler).") // inlined into the app's function
}
