package testkit

import (
	"fmt"
	"maps"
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
// the turns of the app's actors, and we look for timers in their stacks. The profiler belongs to the process, and can't
// tell seeds apart that run side by side. So if it has a new timer after a seed, that seed runs again alone.

const (
	schedulerMethods = "github.com/asynkron/protoactor-go/scheduler.(*TimerScheduler)"
	actorPackage     = "github.com/asynkron/protoactor-go/actor"
	worldPackage     = "github.com/hupe1980/rivven-cluster/testkit/world."
)

// isProductTest reports whether the program tests the product itself, whose actors take their timers from actors.Env.
// Those tests aren't watched, because recording makes busy actors take half as long again. Those of the examples and of
// the kit's own defaults are, like any app's.
var isProductTest = sync.OnceValue(func() bool {
	folder, isOurs := strings.CutPrefix(packagePath(), strings.TrimSuffix(worldPackage, "testkit/world."))
	return isOurs && folder != "testkit" && !hasAnyPrefix(folder, "node/examples/", "testkit/internal/timers")
})

// profiler is held by a seed that must run alone, and shared by all others.
var profiler sync.RWMutex

// recording is what the seeds of the process share.
var recording struct {
	sync.Mutex
	turns     int // the turns that are being recorded
	usualRate int // the profiler's rate before the first of them
}

// profile is what was read from the profiler.
var profile struct {
	sync.Mutex
	timers map[string]int64       // the last result of timerAllocations, which is never changed
	places map[[32]uintptr]string // what timerIn has said of each stack
}

// timerWatch looks for real timers during one seed. A nil one does nothing.
type timerWatch struct{ isOn, wasOn bool }

// runWatched is runSeed for a run whose realTimer should name any timer that we can notice.
func runWatched(t testing.TB, seed uint64, s Scenario, o runOptions) result {
	if s.Bubble || isProductTest() {
		return runSeed(t, seed, s, o)
	}
	r, timer := runRecorded(t, seed, s, o, profiler.RLocker(), lastTimerAllocations)
	if timer == "" {
		return r
	}
	r, timer = runRecorded(t, seed, s, o, &profiler, timerAllocations)
	if timer != "" {
		r.realTimer = timer
	}
	return r
}

// runRecorded runs a seed under a lock. It also returns a timer that the process has set since the baseline, or "".
func runRecorded(
	t testing.TB, seed uint64, s Scenario, o runOptions, lock sync.Locker, baseline func() map[string]int64,
) (result, string) {
	lock.Lock()
	defer lock.Unlock()
	watch, before := &timerWatch{}, baseline()
	defer watch.record(false)
	r := runWorld(t, seed, s, o, watch)
	if !watch.wasOn || r.inBubble {
		return r, ""
	}
	after := timerAllocations()
	for _, timer := range slices.Sorted(maps.Keys(after)) {
		if after[timer] > before[timer] {
			return r, timer
		}
	}
	return r, ""
}

// record begins or ends the recording of every allocation.
func (s *timerWatch) record(on bool) {
	if s == nil || s.isOn == on {
		return
	}
	s.isOn = on
	s.wasOn = true
	recording.Lock()
	defer recording.Unlock()
	if !on {
		recording.turns--
		if recording.turns == 0 {
			runtime.MemProfileRate = recording.usualRate
		}
		return
	}
	if recording.turns == 0 {
		recording.usualRate = runtime.MemProfileRate
		runtime.MemProfileRate = 1
	}
	recording.turns++
}

// lastTimerAllocations saves the collection of timerAllocations. Its counts may be too low, which only costs a second run.
func lastTimerAllocations() map[string]int64 {
	profile.Lock()
	defer profile.Unlock()
	return profile.timers
}

// timerAllocations counts the recorded allocations of timers, by the places that have set them.
func timerAllocations() map[string]int64 {
	runtime.GC() // the profile ends with the last collection
	profile.Lock()
	defer profile.Unlock()
	var records []runtime.MemProfileRecord
	for count, fits := runtime.MemProfile(nil, true); !fits; records = records[:min(count, len(records))] {
		records = make([]runtime.MemProfileRecord, count+100)
		count, fits = runtime.MemProfile(records, true)
	}
	if profile.places == nil {
		profile.places = map[[32]uintptr]string{}
	}
	profile.timers = map[string]int64{}
	for i := range records {
		record := &records[i]
		place, isKnown := profile.places[record.Stack0]
		if !isKnown {
			place = timerIn(record.Stack())
			profile.places[record.Stack0] = place
		}
		if place != "" {
			profile.timers[place] += record.AllocObjects
		}
	}
	return profile.timers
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
