package routesuite

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	patience      = time.Minute // for a key to answer again
	startTimeout  = time.Minute
	probeInterval = 10 * time.Millisecond
)

// add and locate are the requests. Both add 1 to the number of a key and save it. The answer to add is the number, that to
// locate the id of the process that the key is on.
var (
	add    = wrapperspb.Int64(1)
	locate = wrapperspb.String("locate")
)

// handle is what all systems do with a request.
func handle(number *wrapperspb.Int64Value, request proto.Message) *wrapperspb.Int64Value {
	number.Value++
	if _, ok := request.(*wrapperspb.StringValue); ok {
		return wrapperspb.Int64(int64(os.Getpid()))
	}
	return wrapperspb.Int64(number.Value)
}

// ask sends a request to a key and returns the answer.
type ask func(ctx context.Context, key string, request proto.Message) (int64, error)

// start starts what the process runs. Only a client uses the result.
func (j job) start(ctx context.Context) (_ ask, err error) {
	if j.isHTTP() || j.System == restateSystem {
		if j.isClient() {
			return httpClient(j), nil
		}
		if j.listener, err = j.listen(); err != nil {
			return nil, err
		}
	}
	switch {
	case j.isRivven():
		return startNode(ctx, j)
	case j.System == natsSystem:
		return nil, startNATS(ctx, j)
	case j.System == restateSystem:
		return nil, startRestateService(j)
	}
	return startGrains(ctx, j)
}

func process(ctx context.Context, j job) error {
	if j.Isolated != nil {
		return runIsolated(ctx, *j.Isolated)
	}
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if j.Case == steps3 && j.isClient() {
		return j.measureRuns(ctx, starting)
	}
	request, err := j.start(starting)
	if err != nil {
		return err
	}
	if !j.isClient() {
		fmt.Println(ready)
		_, err := io.Copy(io.Discard, os.Stdin) // until the suite closes it
		return err
	}
	var sample runner.Sample
	switch j.Case {
	case durable1, request1:
		sample, err = load(ctx, request, 1, j.window())
		sample.Value = float64(sample.P50.Nanoseconds()) / 1000
	case durable64, request64, transfer64:
		if j.Case == transfer64 && j.System == rivven {
			sample, err = transfers(ctx, request, j.window())
		} else {
			sample, err = load(ctx, request, 64, j.window())
		}
	case http1, http64, http512:
		sample, err = randomLoad(ctx, request, httpCallers[j.Case], j.System == natsSystem, j.window())
		if j.Case == http1 {
			sample.Value = float64(sample.P50.Nanoseconds()) / 1000
		}
	case singleton:
		sample, err = singletonOutage(ctx, j)
	case afterKill:
		sample, err = outage(ctx, request, (*os.Process).Kill)
	case afterCut:
		sample, err = outage(ctx, request, runner.Freeze)
	default:
		err = fmt.Errorf("no case %s", j.Case)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(sample)
}

func (j job) measureRuns(ctx, starting context.Context) error {
	run, err := j.startRuns(starting)
	if err != nil {
		return err
	}
	sample, err := runLoad(ctx, run, j.window())
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(sample)
}

// load lets callers send one request after the other, each to its own key. The value is the number of answers per second.
func load(ctx context.Context, request ask, callers int, w runner.Window) (runner.Sample, error) {
	numbers := make([]int64, callers)
	err := runner.Together(callers, func(i int) (err error) {
		numbers[i], err = firstAnswer(ctx, request, key(i), add)
		return err
	})
	if err != nil {
		return runner.Sample{}, err
	}
	return w.Run(callers, func(i int) error {
		number, err := request(ctx, key(i), add)
		if err != nil {
			return fmt.Errorf("%s: %w", key(i), err)
		}
		if numbers[i]++; number != numbers[i] {
			return fmt.Errorf("the number of %s is %d after %d requests", key(i), number, numbers[i])
		}
		return nil
	})
}

func (j job) window() runner.Window {
	w := runner.Window{Length: j.For}
	if len(j.Processes) > 0 {
		w.Processes = append(slices.Clone(j.Processes), os.Getpid())
	}
	return w
}

func key(i int) string { return fmt.Sprintf("key%d", i) }

// firstAnswer repeats a request until the key answers for the first time.
func firstAnswer(ctx context.Context, request ask, key string, message proto.Message) (answer int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = runner.Until(ctx, func() (err error) {
		answer, err = request(ctx, key, message)
		return err
	})
	return answer, err
}

// outage ends the server of a key and measures until the key answers again. Requests are sent all the time, so the result
// doesn't depend on the timeout of one that is lost.
func outage(ctx context.Context, request ask, end func(*os.Process) error) (runner.Sample, error) {
	if _, err := load(ctx, request, 1, runner.Window{Length: time.Second}); err != nil { // so that the client knows the way
		return runner.Sample{}, err
	}
	server, err := request(ctx, key(0), locate)
	if err != nil {
		return runner.Sample{}, err
	}
	victim, err := os.FindProcess(int(server))
	if err != nil {
		return runner.Sample{}, err
	}
	if err := end(victim); err != nil {
		return runner.Sample{}, fmt.Errorf("ending process %d: %w", server, err)
	}
	ended := time.Now()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	again := make(chan time.Duration, 1)
	probe := func() {
		if at, err := request(ctx, key(0), locate); err == nil && at != server {
			select {
			case again <- time.Since(ended):
			default: // another was faster
			}
		}
	}
	ticks := time.NewTicker(probeInterval)
	defer ticks.Stop()
	for {
		select {
		case took := <-again:
			return runner.Sample{Value: float64(took.Microseconds()) / 1000}, nil
		case <-ctx.Done():
			return runner.Sample{}, fmt.Errorf("the key didn't answer for %v after the loss of its server", patience)
		case <-ticks.C:
			go probe()
		}
	}
}
