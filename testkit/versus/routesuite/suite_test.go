package routesuite

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/testkit/versus/localpostgres"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// TestMain lets runner.Start run this test binary as a process of the suite.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "process" {
		os.Exit(runner.Main(context.Background(), []runner.Suite{Suite(), WorkflowSuite()}, os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

func TestKeysAnswerAgainAfterTheirServerIsLost(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	for _, name := range []string{afterKill, afterCut} {
		t.Run(name, func(t *testing.T) {
			sample, err := measure(t.Context(), runner.Round{Suite: "route", Case: name, System: rivven})
			if err != nil || sample.Value <= 0 {
				t.Errorf("%v ms, %v", sample.Value, err)
			}
		})
	}
}

func TestOrdinaryActorsAndSingletonsAreMeasured(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	for _, name := range []string{request64, singleton} {
		sample, err := measure(t.Context(), runner.Round{Suite: "route", Case: name, System: rivven, For: time.Second})
		if err != nil || sample.Value <= 0 {
			t.Errorf("%s: %v, %v", name, sample.Value, err)
		}
	}
}

func TestAllTransfersArrive(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	sample, err := measure(t.Context(), runner.Round{Suite: "route", Case: transfer64, System: rivven, For: 2 * time.Second})
	if err != nil || sample.Value <= 0 {
		t.Errorf("%v a second, %v", sample.Value, err)
	}
}

func TestDatabasesKeepStates(t *testing.T) {
	for name, d := range databases {
		t.Run(name, func(t *testing.T) {
			if err := d.find(); err != nil {
				t.Skip(err)
			}
			address, stop, err := d.start(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer stop()
			s, err := d.open(t.Context(), address)
			if err != nil {
				t.Fatal(err)
			}
			defer s.close()
			for _, want := range []string{"", "first", "second"} {
				if want != "" {
					if err := s.save(t.Context(), "key", []byte(want)); err != nil {
						t.Fatal(err)
					}
				}
				if state, err := s.load(t.Context(), "key"); err != nil || string(state) != want {
					t.Errorf("the state is %q, %v, want %q", state, err, want)
				}
			}
		})
	}
}

func TestLoadCountsEachRequest(t *testing.T) {
	numbers := make([]int64, 2)
	request := func(_ context.Context, k string, _ proto.Message) (int64, error) {
		i := int(k[len(k)-1] - '0')
		numbers[i]++
		return numbers[i], nil
	}
	sample, err := load(t.Context(), request, len(numbers), runner.Window{Length: 50 * time.Millisecond})
	if err != nil || sample.Value <= 0 || sample.P99 < sample.P50 {
		t.Errorf("%+v, %v", sample, err)
	}
	lost := func(ctx context.Context, k string, m proto.Message) (int64, error) {
		number, err := request(ctx, k, m)
		return min(number, 5), err
	}
	if _, err := load(t.Context(), lost, 1, runner.Window{Length: 50 * time.Millisecond}); err == nil {
		t.Error("a number that stays the same was accepted")
	}
}

func TestCountersBehindHTTPAreMeasured(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	for _, system := range []string{rivven, natsSystem} {
		sample, err := measure(t.Context(), runner.Round{Suite: "route", Case: http64, System: system, For: time.Second})
		if err != nil || sample.Value <= 0 {
			t.Errorf("%s: %v a second, %v", system, sample.Value, err)
		}
	}
}

func TestRunsAndPlainValuesAreMeasured(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	for _, r := range []runner.Round{
		{Suite: "workflow", Case: steps3, System: rivven}, {Suite: "workflow", Case: steps3, System: dbosSystem}, {Suite: "route", Case: durable64, System: plainValues},
	} {
		t.Run(r.System, func(t *testing.T) {
			run := measure
			if r.For = 2 * time.Second; r.System == dbosSystem {
				if err := localpostgres.Find(); err != nil {
					t.Skip(err)
				}
				run = measureDBOS
			}
			if sample, err := run(t.Context(), r); err != nil || sample.Value <= 0 {
				t.Errorf("%v a second, %v", sample.Value, err)
			}
		})
	}
}

func TestARunMustTakeAllItsSteps(t *testing.T) {
	var runs atomic.Int64
	skipsOne := func(_ context.Context, _ string, input int64) (int64, error) {
		if runs.Add(1) == runCallers+1 {
			input--
		}
		return input + runSteps, nil
	}
	if _, err := runLoad(t.Context(), skipsOne, runner.Window{Length: 50 * time.Millisecond}); err == nil {
		t.Error("a wrong result was accepted")
	}
}

func TestAnswersMustCountEachRequestOnce(t *testing.T) {
	for _, c := range []struct {
		name    string
		answers []answer
		shared  bool
		valid   bool
	}{
		{"in any order", []answer{{1, 2}, {2, 1}, {1, 1}}, false, true},
		{"a lost update", []answer{{1, 1}, {1, 1}}, false, false},
		{"counted twice", []answer{{1, 1}, {1, 3}}, false, false},
		{"the first counted twice", []answer{{1, 1}, {2, 2}}, false, false},
		{"revisions", []answer{{1, 8}, {2, 7}, {1, 9}}, true, true},
		{"a revision twice", []answer{{1, 7}, {2, 7}}, true, false},
		{"a revision is missing", []answer{{1, 7}, {2, 9}}, true, false},
	} {
		if err := verify(c.answers, c.shared); (err == nil) != c.valid {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestLeadersMustBeSpread(t *testing.T) {
	for _, c := range []struct {
		leaders []string
		want    bool
	}{
		{nil, false},
		{[]string{"a"}, true},
		{[]string{"a", "a"}, false},
		{[]string{"a", "b", "c", "a"}, true},
		{[]string{"a", "b", "b", "a"}, false},
		{[]string{"a", "b", "c", "a", "a"}, false},
	} {
		if got := isSpread(c.leaders); got != c.want {
			t.Errorf("%v: %v, want %v", c.leaders, got, c.want)
		}
	}
}

func TestRestateIsLeftOutWhereItIsMissing(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	system, found := describeRestate("")
	if found || !strings.Contains(system.Settings, "@restatedev/restate-server") {
		t.Errorf("found: %v; settings: %s", found, system.Settings)
	}
}
