package workflow_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// behaviour is something that users of Temporal or Restate expect. The verdicts are model-labelled.
type behaviour struct {
	name string
	// test is a short test of its own. covered names other tests, after their package unless it is this one.
	// A behaviour with neither has no counterpart here.
	test    func(*testing.T)
	covered string
	// workaround is set if users get the behaviour only through another feature. All others that work are direct.
	workaround bool
}

var behaviours = []behaviour{
	{name: "activities in sequence, in parallel, by choice", covered: "TestARunTakesEachStepOnceAndThenExpires TestFirstIsTheSameInEveryReplay"},
	{name: "retries, with the last error", test: failsWith("flaky", "error 5")},
	{name: "errors that end the retries", test: failsWith("no", "failed  not no")},
	{name: "a retry policy for one call", covered: "TestAStepHasItsOwnRetryPolicy"},
	{name: "resuming from a heartbeat", covered: "TestAnAttemptWithoutProgressIsEndedAndResumed"},
	{name: "a timeout between heartbeats", covered: "TestAnAttemptWithoutProgressIsEndedAndResumed testkit/internal/scenarios.TestScenarioStalledAttemptsAreReplaced"},
	{name: "cancel an activity and go on", covered: "TestARunCanWaitUntilCancelledWorkHasStopped"},
	{name: "cancel an activity and wait until it has stopped", covered: "TestARunCanWaitUntilCancelledWorkHasStopped"},
	{name: "abandon an activity"},
	{name: "activities at shutdown", covered: "testkit/internal/scenarios.TestScenarioAttemptsOutlastARollingRestart"},
	{name: "local activities, side effects", covered: "TestARunTakesEachStepOnceAndThenExpires", workaround: true},
	{name: "an activity without a workflow", covered: "ringactor.TestARequestWaitsForTheResultOfAnActivity"},
	{name: "completion from outside"},
	{name: "activities on one host, or on chosen workers"},
	{name: "activities by name, interpreters", test: interpretsAPlan},
	{name: "parallel branches with several steps", covered: "TestBranchesTakeTheirStepsSideBySide"},
	{name: "a child's result, error, termination", test: childEnds},
	{name: "cancel a child and wait for it", test: childEnds},
	{name: "cancel a child without waiting", covered: "TestAParentNeedNotWaitForAChildThatItCancels"},
	{name: "a child outlives its parent", covered: "TestADetachedChildOutlivesItsParent"},
	{name: "children end with their parent", covered: "TestAChildIsCancelledWhenItsParentReturns"},
	{name: "a duplicate child is an error", covered: "TestAStepFailsIfItsChildExistsAlready"},
	{name: "timeout and retries of a run or child"},
	{name: "continue as new, also in a child", test: childEnds, covered: "TestContinueKeepsUnreadSignalsAndWaiters"},
	{name: "signals from outside, in any order", covered: "TestTheLoserOfFirstKeepsItsSignal TestARunTakesEachStepOnceAndThenExpires"},
	{name: "a selector over signals in a loop", covered: "TestTheLoserOfFirstKeepsItsSignal"},
	{name: "draining signals before the end", covered: "TestPollDrainsTheSameSignalsInEveryReplay"},
	{name: "signal a child or another run", covered: "TestARunSignalsItsChildAndOtherRuns"},
	{name: "signal with start", covered: "TestASignalStartsARunUnlessOneIsOpen"},
	{name: "queries", covered: "TestAQueryReadsOpenAndEndedRuns"},
	{name: "updates, validated and deduplicated", covered: "TestAnUpdateTakesEffectOnceUnderItsID"},
	{name: "a refused update leaves no history", covered: "TestQueriesAndRefusedUpdatesStoreNothing"},
	{name: "entities, concurrent handlers", covered: "TestShouldContinueWaitsForHandlers"},
	{name: "an entity starts or signals a workflow", covered: "TestATurnStartsSignalsAndCancelsRuns"},
	{name: "timers, also movable", covered: "TestASignalMovesADeadline"},
	{name: "a delayed start", covered: "TestADelayedRunKeepsItsSignals"},
	{name: "create, change and delete a schedule", covered: "TestAScheduleStartsRuns TestSettingAScheduleKeepsItsOverdueRun"},
	{name: "intervals below a minute", covered: "TestAScheduleRunsAtIntervalsBelowAMinute"},
	{name: "list or describe schedules", covered: "TestSchedulesAreListedAndDescribed"},
	{name: "pause, trigger, backfill", covered: "TestAPausedScheduleRecordsItsTimes TestATriggerStartsOneRun TestABackfillMakesUpForSkips"},
	{name: "no overlap; the last result", covered: "TestAnOutageOfEightHours TestAScheduledRunGetsTheLastResult"},
	{name: "sagas, cleanup after cancellation", covered: "TestCompensationsRunBackwardsAfterAFailureOrACancellation"},
	{name: "a mutex", test: runsShareAMutex},
	{name: "rate limits, queues, fan-out", covered: "ringactor.TestKindsShareARateByTheClockOfAHarness testkit/internal/scenarios.TestScenarioBroadcastWaitsForRoom"},
	{name: "wait now, or fetch the result later", covered: "ExampleStart ExampleDefineSignal"},
	{name: "search attributes", covered: "TestRunsAreListedByPhaseTimeAndAttributes"},
	{name: "typed attributes, ranges, memos"},
	{name: "reset to an earlier step"},
	{name: "use an id again, delete a run", test: operatorDeletesARun, covered: "TestAnIDIsUsedAgainForNewWork"},
	{name: "patches, versions, replay tests", covered: "TestAPatchAppliesToRunsThatHaveNotPassedIt TestReplayChecksExportedRuns node.ExampleWithKinds_workflowVersions"},
	{name: "JSON, bytes, protobuf and empty payloads", test: payloadsComeBack},
	{name: "encrypted, compressed or external payloads"},
	{name: "errors with causes and details"},
	{name: "streams from a run"},
	{name: "mocks of activities and children", test: fakeReplacesAChild, covered: "ringactor.TestAFakeWithItsOwnDefinitionReplacesAnActivityAndItsLimit"},
	{name: "a mock that takes time", covered: "testkit.TestFakesTakeVirtualTimeInAHarness"},
	{name: "a test's start time", covered: "testkit.TestFakesTakeVirtualTimeInAHarness"},
	{name: "traces into activities and children", covered: "node.TestTraceFollowsMessagesAndActivities node.TestATraceAndItsBaggageFollowARun"},
	{name: "one trace across timers and signals", covered: "node.TestATraceAndItsBaggageFollowARun"},
	{name: "context propagation", covered: "node.TestATraceAndItsBaggageFollowARun"},
	{name: "a logger that knows of replays", covered: "TestALoggerIsSilentInReplays"},
	{name: "interceptors"},
	{name: "metrics of runs by outcome", covered: "node.TestRunsAreCountedOnce"},
	{name: "a typed client in another process", covered: "node/client.TestAServiceCallsWithTheAppsDefinitions"},
}

func TestBehaviours(t *testing.T) {
	manual := strings.Join(strings.Fields(readAll(t, "docs/workflows/from-temporal.md")), " ")
	working, direct := 0, 0
	for _, b := range behaviours {
		if b.test == nil && b.covered == "" {
			if !strings.Contains(manual, "| "+b.name+" |") {
				t.Errorf("the manual doesn't say that %q is missing", b.name)
			}
			continue
		}
		working++
		if !b.workaround {
			direct++
		}
		t.Run(b.name, b.check)
	}
	for _, claim := range []string{
		fmt.Sprintf("Of %d behaviours", len(behaviours)),
		fmt.Sprintf(", %d work here", working),
		fmt.Sprintf("%d of them *direct*", direct),
	} {
		if !strings.Contains(manual, claim) {
			t.Errorf("the manual doesn't say %q", claim)
		}
	}
	t.Logf("%d of %d behaviours work, and %d are direct", working, len(behaviours), direct)
}

func (b behaviour) check(t *testing.T) {
	for name := range strings.FieldsSeq(b.covered) {
		folder, function, isElsewhere := strings.Cut(name, ".")
		if !isElsewhere {
			folder, function = "ringactor/workflow", name
		}
		if !strings.Contains(readAll(t, folder+"/*_test.go"), "\nfunc "+function+"(") {
			t.Errorf("%s has no %s", folder, function)
		}
		t.Log("covered by", name)
	}
	if b.test != nil {
		b.test(t)
	}
}

// readAll joins the files of the repository that match a pattern.
func readAll(t *testing.T, pattern string) string {
	var all strings.Builder
	files, _ := filepath.Glob("../../" + pattern)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

func failsWith(in, want string) func(*testing.T) {
	return func(t *testing.T) {
		d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) { return sequence(in)(w) })
		run := d.start("a", 0)
		d.Advance(time.Minute)
		d.expect(run, want)
	}
}

func interpretsAPlan(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		var lanes []workflow.Future[string]
		for lane := range strings.SplitSeq("Work:a More:b | More:c Work:d", "|") {
			lanes = append(lanes, workflow.Go(w, func(w *workflow.Run) (text string, _ error) {
				for statement := range strings.FieldsSeq(lane) {
					name, in, _ := strings.Cut(statement, ":")
					text, _ = workflow.Do(w, ringactor.DefineActivity[string, string](name), text+in).Get()
				}
				return text, nil
			}))
		}
		return joined(w, lanes...)
	})
	r.expect(r.start("a", 0), "completed ab+cd")
}

func childEnds(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (all string, _ error) {
		switch in {
		case 1:
			return "", workflow.Continue(w, 5)
		case 2:
			return "", errDeclined
		case 3, 4:
			undoWith(w, fmt.Sprint("undo", in))
			return said.Receive(w, 0)
		case 5:
			return "result", nil
		}
		for i := 1; i <= 4; i++ {
			child := workflow.Start(w, d.flow, fmt.Sprint(i), i)
			if i == 3 {
				child.Cancel()
			}
			result, err := child.Get()
			all += result + ringactor.RefusalReason(err) + " "
		}
		return all, nil
	})
	run := d.start("a", 0)
	d.must(d.run("4").Kill(t.Context()))
	d.expect(run, "completed result declined cancelled killed")
	d.expectDone("undo3")
}

func defineMutex() (_ ringactor.Kind, lock, unlock *ringactor.Method[[]string, int, int]) {
	mutexes := ringactor.Define[[]string]("mutex")
	lock = ringactor.Declare[int, int](mutexes, "Lock")
	lock.Implement(func(t *ringactor.Turn, queue *[]string, _ int) (int, error) {
		*queue = append(*queue, t.Defer())
		lock.Reply(t, (*queue)[0], 0)
		return 0, nil
	})
	unlock = ringactor.Handle(mutexes, "Unlock", func(t *ringactor.Turn, queue *[]string, _ int) (int, error) {
		if *queue = (*queue)[1:]; len(*queue) > 0 {
			lock.Reply(t, (*queue)[0], 0)
		}
		return 0, nil
	})
	return mutexes.Kind, lock, unlock
}

// The runs have 1,155 branches, and a key defers at most 1,024 calls.
func TestExcessCallsDontSlowAMutexDown(t *testing.T) {
	await.Long(t)
	mutexes, lock, unlock := defineMutex()
	held, failures := map[string]bool{}, map[string]bool{}
	r := &rig{t: t, flow: workflow.Define("flow", func(w *workflow.Run, _ int) (string, error) {
		var branches []workflow.Future[string]
		for i := range 11 {
			branches = append(branches, workflow.Go(w, func(w *workflow.Run) (string, error) {
				if _, err := workflow.Call(w, lock, "m", 0).Get(); err != nil {
					failures[ringactor.RefusalReason(err)] = true
					return "", nil
				}
				held[fmt.Sprint(w.ID(), "/", i)] = true
				err := w.Sleep(10 * time.Second)
				workflow.Call(w, unlock, "m", 0)
				return "", err
			}))
			_ = w.Sleep(time.Millisecond)
		}
		return joined(w, branches...)
	})}
	r.Harness = ringactor.NewHarness(t, mutexes, r.flow.Kind)
	for i := range 105 {
		r.start(fmt.Sprint(i), 0)
	}
	for _, minutes := range []int{5, 20} {
		before := len(held)
		r.Advance(time.Duration(minutes) * time.Minute)
		if got := len(held) - before; got < 6*minutes {
			t.Errorf("%d branches have got the mutex in %d minutes, want %d", got, minutes, 6*minutes)
		}
	}
	if got := fmt.Sprint(failures); got != "map[outbox_full:true]" {
		t.Errorf("the calls have failed as %s", got)
	}
}

func runsShareAMutex(t *testing.T) {
	mutexes, lock, unlock := defineMutex()
	r := &rig{t: t, flow: workflow.Define("flow", func(w *workflow.Run, _ int) (string, error) {
		// A waiter that is cancelled still gets the lock, so a compensation has to pass it on.
		release := func(int) { workflow.Call(w, unlock, "m", 0) }
		if _, err := workflow.Call(w, lock, "m", 0).Compensate(release).Get(); err != nil {
			return "", err
		}
		if err := w.Sleep(time.Hour); err != nil {
			return "", err
		}
		release(0)
		return w.Now().Format(time.Kitchen), nil
	})}
	r.Harness = ringactor.NewHarness(t, mutexes, r.flow.Kind)
	first, impatient, second := r.start("a", 0), r.start("c", 0), r.start("b", 0)
	r.must(impatient.Cancel(t.Context()))
	r.Advance(2 * time.Hour)
	r.expect(first, "completed 1:00AM")
	r.expect(impatient, "cancelled")
	r.expect(second, "completed 2:00AM")
}

func echo[T any](t *testing.T, in T) T {
	flow := workflow.Define("echo", func(_ *workflow.Run, in T) (T, error) { return in, nil })
	out, err := flow.Execute(t.Context(), ringactor.NewHarness(t, flow.Kind), "a", in)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func payloadsComeBack(t *testing.T) {
	got := fmt.Sprint(echo(t, map[string]any{"a": true}), echo(t, []byte{0, 255}), echo(t, wrapperspb.Int64(7)).GetValue(), echo(t, struct{}{}))
	if want := "map[a:true] [0 255] 7 {}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func fakeReplacesAChild(t *testing.T) {
	child := func(result string) *workflow.Workflow[int, string] {
		return workflow.Define("child", func(*workflow.Run, int) (string, error) { return result, nil })
	}
	original := child("original")
	r := &rig{t: t, flow: workflow.Define("flow", func(w *workflow.Run, _ int) (string, error) { return workflow.Start(w, original, "", 0).Get() })}
	r.Harness = ringactor.NewHarness(t, r.flow.Kind, child("fake").Kind)
	r.expect(r.start("a", 0), "completed fake")
}

func operatorDeletesARun(t *testing.T) {
	d := newDesk(t, listener)
	d.say(d.start("a", 1), "x")
	d.operate("flow", &protocol.DeleteKey{Key: "a"})
	d.peek(d.run("a"), "", "missing")
	d.say(d.start("a", 2), "y")
	d.expect(d.run("a"), "completed 2y")
}
