package testkit

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
)

// Without a bubble, protoactor's timers run in real time, which hardly passes during a seed. The actor then gets none
// of its ticks, and the test proves little. The world sees a receive timeout in the actor's context.
//
// protoactor's scheduler calls package time directly, and leaves no such trace. But each of its timers is an allocation. So for
// one seed, Go's memory profiler records every allocation in the turns of the app's actors, and we look for the scheduler in
// their stacks. The profiler belongs to the process, so no other seed runs meanwhile. Programs that don't contain the scheduler
// skip all this.

const schedulerPackage = "github.com/asynkron/protoactor-go/scheduler"

// schedulerMethods isn't a constant, or this text would be in every program that we search for it.
var schedulerMethods = strings.Join([]string{schedulerPackage, "(*TimerScheduler)"}, ".")

// hasScheduler reports whether the program's table of functions names a method of the scheduler.
var hasScheduler = sync.OnceValue(func() bool {
	path, _ := os.Executable()
	program, err := os.ReadFile(path) //nolint:gosec // our own file
	return err != nil || bytes.Contains(program, []byte(schedulerMethods))
})

// profiler is held by the seed that is watched, and shared by all others.
var profiler sync.RWMutex

// schedulerWatch looks for uses of the scheduler during one seed. A nil one does nothing.
type schedulerWatch struct{ usualRate int }

// watchScheduler runs a seed. If isWatched, it returns a place in the app at which that seed has set a timer of the scheduler, or "".
func watchScheduler(isWatched bool, run func(*schedulerWatch)) (place string) {
	switch {
	case !hasScheduler():
		run(nil)
		return ""
	case !isWatched:
		profiler.RLock()
		defer profiler.RUnlock()
		run(nil)
		return ""
	}
	profiler.Lock()
	defer profiler.Unlock()
	watch, before := &schedulerWatch{usualRate: runtime.MemProfileRate}, schedulerAllocations()
	defer watch.record(false)
	run(watch)
	for at, count := range schedulerAllocations() {
		if count > before[at] && (place == "" || at < place) {
			place = at
		}
	}
	return place
}

// record begins or ends the recording of every allocation.
func (s *schedulerWatch) record(on bool) {
	if s != nil && on {
		runtime.MemProfileRate = 1
	} else if s != nil {
		runtime.MemProfileRate = s.usualRate
	}
}

// schedulerAllocations counts the recorded allocations of the scheduler's methods, by the places that have called them.
func schedulerAllocations() map[string]int64 {
	runtime.GC() // the profile ends with the last collection
	var records []runtime.MemProfileRecord
	for count, fits := runtime.MemProfile(nil, true); !fits; records = records[:min(count, len(records))] {
		records = make([]runtime.MemProfileRecord, count+100)
		count, fits = runtime.MemProfile(records, true)
	}
	counts := map[string]int64{}
	for i := range records {
		if place := callerOfScheduler(records[i].Stack()); place != "" {
			counts[place] += records[i].AllocObjects
		}
	}
	return counts
}

func callerOfScheduler(stack []uintptr) string {
	frames := runtime.CallersFrames(stack)
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		if strings.HasPrefix(frame.Function, schedulerMethods) {
			caller, _ := frames.Next()
			return fmt.Sprintf("%s:%d", caller.File, caller.Line)
		}
	}
	return ""
}

// realTimerText tells the test's author about a timer that the simulation doesn't drive.
func realTimerText(timer string) string {
	return timer + ", whose timers run in real time, so the actor gets none of their messages: set Scenario.Bubble"
}
