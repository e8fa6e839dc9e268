package testkit

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Without a bubble, the timers of protoactor and of package time run in real time, which hardly passes during a seed. The actor
// then gets none of its ticks, and the test proves little. The world sees a receive timeout in the actor's context.
//
// The other timers leave no such trace. But each of them is an allocation. So Go's memory profiler records every allocation in
// the turns of the app's actors, and we look for timers in their stacks. The profiler belongs to the process, so no other seed
// runs meanwhile. In a program that contains protoactor's scheduler, every seed is watched like that. Package time is in all
// programs, so otherwise only the first seed of an [AppScenario] is.

const (
	schedulerPackage = "github.com/asynkron/protoactor-go/scheduler"
	actorPackage     = "github.com/asynkron/protoactor-go/actor"
	worldPackage     = "github.com/hupe1980/rivven-cluster/testkit/world."
)

// schedulerMethods isn't a constant, or this text would be in every program that we search for it.
var schedulerMethods = strings.Join([]string{schedulerPackage, "(*TimerScheduler)"}, ".")

// hasScheduler reports whether the program's table of functions names a method of the scheduler.
var hasScheduler = sync.OnceValue(func() bool {
	path, _ := os.Executable()
	program, err := os.ReadFile(path) //nolint:gosec // our own file
	return err != nil || bytes.Contains(program, []byte(schedulerMethods))
})

// profiler is held by a seed that must run alone, and shared by all others.
var profiler sync.RWMutex

// timerWatch looks for real timers during one seed. A nil one does nothing.
type timerWatch struct{ usualRate int }

// runWatched is runSeed for a run whose realTimer should name any timer that we can notice.
func runWatched(t testing.TB, seed uint64, s Scenario, o runOptions, isFirst bool) result {
	isWatched := hasScheduler() || isFirst && s.newApp != nil
	if s.Bubble || !isWatched {
		return runSeed(t, seed, s, o)
	}
	profiler.Lock()
	defer profiler.Unlock()
	watch, before := &timerWatch{usualRate: runtime.MemProfileRate}, timerAllocations()
	defer watch.record(false)
	r := runWorld(t, seed, s, o, watch)
	after := timerAllocations()
	for _, timer := range slices.Sorted(maps.Keys(after)) {
		if after[timer] > before[timer] && !r.inBubble {
			r.realTimer = timer
			break
		}
	}
	return r
}

// record begins or ends the recording of every allocation.
func (s *timerWatch) record(on bool) {
	if s != nil && on {
		runtime.MemProfileRate = 1
	} else if s != nil {
		runtime.MemProfileRate = s.usualRate
	}
}

// timerAllocations counts the recorded allocations of timers, by the places that have set them.
func timerAllocations() map[string]int64 {
	runtime.GC() // the profile ends with the last collection
	var records []runtime.MemProfileRecord
	for count, fits := runtime.MemProfile(nil, true); !fits; records = records[:min(count, len(records))] {
		records = make([]runtime.MemProfileRecord, count+100)
		count, fits = runtime.MemProfile(records, true)
	}
	counts := map[string]int64{}
	for i := range records {
		if place := timerIn(records[i].Stack()); place != "" {
			counts[place] += records[i].AllocObjects
		}
	}
	return counts
}

// timerIn describes the timer that a stack sets, or returns "". One of package time counts only if an actor of a world
// sets it by itself: protoactor's futures have one that seldom matters, and other tests may run real nodes meanwhile.
func timerIn(stack []uintptr) string {
	var calls []runtime.Frame // from the innermost on
	frames := runtime.CallersFrames(stack)
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		calls = append(calls, frame)
	}
	indexOf := func(prefixes ...string) int {
		return slices.IndexFunc(calls, func(f runtime.Frame) bool { return hasAnyPrefix(f.Function, prefixes...) })
	}
	describe := func(at int, what string) string {
		return fmt.Sprintf("%s:%d uses %s", calls[at].File, calls[at].Line, what)
	}
	if i := indexOf(schedulerMethods); i >= 0 && i+1 < len(calls) {
		return describe(i+1, "protoactor's scheduler")
	}
	i := indexOf("time.AfterFunc", "time.NewTicker", "time.NewTimer")
	if i < 0 || indexOf(actorPackage+".(*actorContext)") < i || indexOf(worldPackage) < i {
		return ""
	}
	for strings.HasPrefix(calls[i].Function, "time.") {
		i++
	}
	if hasAnyPrefix(calls[i].Function, actorPackage, worldPackage, "context.") {
		return ""
	}
	return describe(i, "package time")
}

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}
