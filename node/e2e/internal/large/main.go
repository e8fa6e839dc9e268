// Large is the application of the benchmark of states that are larger than memory. It runs a node
// with kinds of values of 1 KiB, of items, of broadcasts and of runs, and makes the requests that its routes ask for.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	_ "net/http/pprof" //nolint:gosec // it listens on loopback, for those who tune
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	valueBytes = 1024
	lineBytes  = 100
)

var values = ringactor.Durable("value", handle, ringactor.Partitions(16))

// handle makes a value from a seed, or only reads. It answers with the size of the value before.
func handle(_ *ringactor.Turn, value *wrapperspb.BytesValue, message proto.Message) (proto.Message, error) {
	before := wrapperspb.Int64(int64(len(value.GetValue())))
	switch m := message.(type) {
	case *wrapperspb.UInt64Value:
		value.Value = noise(m.GetValue(), valueBytes)
	case *emptypb.Empty:
	default:
		return nil, ringactor.Unhandled(message)
	}
	return before, nil
}

var lines = ringactor.Items[uint64, *wrapperspb.BytesValue]("lines")

// logs appends as many lines to a key as the message says.
var logs = ringactor.Durable("log", func(t *ringactor.Turn, count *wrapperspb.UInt64Value, message proto.Message) (proto.Message, error) {
	m, ok := message.(*wrapperspb.Int64Value)
	if !ok {
		return nil, ringactor.Unhandled(message)
	}
	for range m.GetValue() {
		count.Value++
		lines.Put(t, count.GetValue(), wrapperspb.Bytes(noise(count.GetValue(), lineBytes)))
	}
	return count, nil
}, ringactor.Partitions(1))

func noise(seed uint64, size int) []byte {
	data, source := make([]byte, 0, size+8), rand.NewPCG(seed, 0)
	for len(data) < size {
		n := source.Uint64()
		data = append(data, byte(n), byte(n>>8), byte(n>>16), byte(n>>24), byte(n>>32), byte(n>>40), byte(n>>48), byte(n>>56))
	}
	return data[:size]
}

// job is the body of every route: so many requests, by so many callers.
type job struct {
	First   int // the lowest key
	Keys    int
	Count   int
	Callers int

	Broadcasts int // that each key must have got
	ReadDelay  time.Duration
}

// A request is number i of a job. It returns an error for a wrong answer, too.
type request func(ctx context.Context, n *node.Node, j job, i int) error

func ask(ctx context.Context, n *node.Node, key int, message proto.Message) (int64, error) {
	size, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, values, fmt.Sprintf("key-%08d", key), message)
	return size.GetValue(), err
}

func toRandomKey(message func() proto.Message) request {
	return func(ctx context.Context, n *node.Node, j job, _ int) error {
		key := j.First + rand.IntN(j.Keys)
		size, err := ask(ctx, n, key, message())
		if err == nil && size != valueBytes {
			err = fmt.Errorf("key %d has %d bytes", key, size)
		}
		return err
	}
}

var routes = map[string]request{
	"fill": func(ctx context.Context, n *node.Node, j job, i int) error {
		_, err := ask(ctx, n, j.First+i, wrapperspb.UInt64(rand.Uint64()))
		return err
	},
	"append": func(ctx context.Context, n *node.Node, j job, _ int) error { // Keys is the number of lines
		_, err := ringactor.Request[*wrapperspb.UInt64Value](ctx, n, logs, "log", wrapperspb.Int64(int64(j.Keys)))
		return err
	},
	"delay": func(_ context.Context, n *node.Node, j job, _ int) error {
		checkpoint.Of(n.Store().Files).Disk().(*statefile.Disk).DelayReads(j.ReadDelay)
		return nil
	},
	"update":    toRandomKey(func() proto.Message { return wrapperspb.UInt64(rand.Uint64()) }),
	"broadcast": broadcast,
	"start":     startRun,
	"asleep":    checkRun,
	"received":  checkBroadcast,
	"read":      toRandomKey(func() proto.Message { return &emptypb.Empty{} }),
}

// run returns the median, the 99th percentile and the maximum of a sample of the requests' times.
func (j job) run(ctx context.Context, n *node.Node, do request) ([3]time.Duration, error) {
	const samples = 100_000
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	times := make([]time.Duration, min(j.Count, samples))
	var next atomic.Int64
	var callers sync.WaitGroup
	for range j.Callers {
		callers.Go(func() {
			for i := int(next.Add(1)) - 1; i < j.Count && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				began := time.Now()
				if err := do(ctx, n, j, i); err != nil {
					cancel(err)
				} else if i < len(times) {
					times[i] = time.Since(began)
				}
			}
		})
	}
	callers.Wait()
	slices.Sort(times)
	return [3]time.Duration{times[len(times)/2], times[len(times)*99/100], times[len(times)-1]}, context.Cause(ctx)
}

func serve(n *node.Node) {
	for name, do := range routes {
		http.HandleFunc("POST /"+name, func(w http.ResponseWriter, in *http.Request) {
			var j job
			var times [3]time.Duration
			err := json.NewDecoder(in.Body).Decode(&j)
			if err == nil {
				times, err = j.run(in.Context(), n, do)
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			_ = json.NewEncoder(w).Encode(times)
		})
	}
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	file := flag.String("config", "", "the node's configuration")
	listen := flag.String("listen", "", "address of the routes")
	partitions := flag.Uint("partitions", 16, "with which the kind of values is created")
	flag.Parse()
	values.Partitions = uint32(*partitions) //nolint:gosec // the node checks it
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	cfg, err := config.Load(*file)
	logger, logErr := zap.NewProduction()
	if err = errors.Join(err, logErr); err != nil {
		return err
	}
	n, err := node.Start(ctx, actor.NewActorSystem(), cfg, node.WithKinds(values, logs, news, sleeper.Kind), node.WithLogger(logger))
	if err != nil {
		return err
	}
	serve(n)
	server := &http.Server{Addr: *listen, ReadHeaderTimeout: time.Minute}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-n.Done():
		return n.Err()
	case <-ctx.Done():
		return errors.Join(server.Close(), n.Shutdown(context.Background()))
	}
}
