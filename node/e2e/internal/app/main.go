// App is the application of the tests of upgrades, released data and the life of a cluster. It runs
// a node with kinds of counters, and serves them over HTTP.
//
// This file is also built with release 8264f03, so it uses only the API of that release. What needs
// a later one goes into a file of its own, which adds to kinds and routes.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Released data contains these kinds, their states and their messages. Never change them.
var (
	counters = ringactor.Durable("counter", count, ringactor.Partitions(16))
	tallies  = ringactor.Machine("tally", func() consensus.Machine { return tally{} }, ringactor.Partitions(2))
	kinds    = []ringactor.Kind{counters, tallies}
)

const tickInterval = 500 * time.Millisecond

type number = *wrapperspb.Int64Value

// count adds a number to a counter, or makes it tick. Each tick is a reminder that sets the next
// one, so the counter stops for ever if one is lost. It becomes -1 if one takes effect twice.
func count(t *ringactor.Turn, counter number, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case number:
		counter.Value += m.GetValue()
	case *emptypb.Empty:
		t.After(tickInterval, wrapperspb.UInt32(0))
	case *wrapperspb.UInt32Value:
		if int64(m.GetValue()) != counter.GetValue() {
			counter.Value = -1
			break
		}
		counter.Value++
		t.After(tickInterval, wrapperspb.UInt32(m.GetValue()+1))
	default:
		return nil, ringactor.Unhandled(message)
	}
	return counter, nil
}

// tally is a state machine of counters. It ignores a command whose id is not above the last one.
type tally map[string]struct{ Sum, LastID int64 }

func (m tally) Apply(e consensus.Entry) (proto.Message, error) {
	command, _ := e.Command.(*wrapperspb.StringValue)
	var r request
	if _, err := fmt.Sscan(command.GetValue(), &r.Key, &r.ID, &r.Amount); err != nil {
		return nil, err
	}
	if counter := m[r.Key]; r.ID > counter.LastID {
		counter.Sum += r.Amount
		counter.LastID = r.ID
		m[r.Key] = counter
	}
	return wrapperspb.Int64(m[r.Key].Sum), nil
}

func (m tally) Query(query proto.Message) (proto.Message, error) {
	key, _ := query.(*wrapperspb.StringValue)
	return wrapperspb.Int64(m[key.GetValue()].Sum), nil
}

func (m tally) Snapshot() (io.WriterTo, error) {
	b, err := json.Marshal(m)
	return bytes.NewReader(b), err
}

func (m tally) Restore(r io.Reader) error {
	clear(m)
	return json.NewDecoder(r).Decode(&m)
}

// request is the body of every route.
type request struct {
	Key    string
	ID     int64 // makes it safe to repeat the request; 0 for a read
	Amount int64
}

func (r request) options() []ringactor.RequestOption {
	if r.ID == 0 {
		return nil
	}
	return []ringactor.RequestOption{ringactor.WithRequestID(fmt.Sprint(r.ID))}
}

var routes = map[string]func(context.Context, *node.Node, request) (number, error){
	"counter": func(ctx context.Context, n *node.Node, r request) (number, error) {
		return ringactor.Request[number](ctx, n, counters, r.Key, wrapperspb.Int64(r.Amount), r.options()...)
	},
	"tick": func(ctx context.Context, n *node.Node, r request) (number, error) {
		return ringactor.Request[number](ctx, n, counters, r.Key, &emptypb.Empty{}, r.options()...)
	},
	"tally": func(ctx context.Context, n *node.Node, r request) (number, error) {
		if r.ID == 0 {
			return ringactor.Read[number](ctx, n, tallies, r.Key, wrapperspb.String(r.Key))
		}
		return ringactor.Apply[number](ctx, n, tallies, r.Key, wrapperspb.String(fmt.Sprintln(r.Key, r.ID, r.Amount)))
	},
}

func handler(n *node.Node) http.Handler {
	mux := http.NewServeMux()
	for name, serve := range routes {
		mux.HandleFunc("POST /"+name, func(w http.ResponseWriter, in *http.Request) {
			var r request
			if err := json.NewDecoder(in.Body).Decode(&r); err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			ctx, cancel := context.WithTimeout(in.Context(), 30*time.Second)
			defer cancel()
			answer, err := serve(ctx, n, r)
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			_, _ = fmt.Fprint(w, answer.GetValue())
		})
	}
	return mux
}

// shiftedClock lets stored reminders and request ids have the same age in every run of a test.
type shiftedClock struct {
	actors.Env
	by time.Duration
}

func (c shiftedClock) Now() time.Time { return c.Env.Now().Add(c.by) }

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	file := flag.String("config", "", "the node's configuration")
	listen := flag.String("listen", "", "address of the routes")
	replicas := flag.Uint("replicas", 3, "replication factor with which the kinds are created")
	partitions := flag.Uint("partitions", 16, "highest number of partitions of a new kind")
	clock := flag.Int64("clock", 0, "time at the start, in seconds since 1970; 0: the real one")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	cfg, err := config.Load(*file)
	if err != nil {
		return err
	}
	logger, err := zap.NewProduction()
	if err != nil {
		return err
	}
	for i := range kinds {
		kinds[i].ReplicationFactor = uint32(*replicas)
		kinds[i].Partitions = min(kinds[i].Partitions, uint32(*partitions))
	}
	system := actor.NewActorSystem()
	options := []node.Option{node.WithKinds(kinds...)}
	if *clock != 0 {
		actors.Install(system, shiftedClock{live.New(system), time.Until(time.Unix(*clock, 0))}, actors.WithLogger(logger))
	} else {
		options = append(options, node.WithLogger(logger))
	}
	n, err := node.Start(ctx, system, cfg, options...)
	if err == nil {
		err = n.WaitReady(ctx)
	}
	if err != nil {
		return err
	}
	server := &http.Server{Addr: *listen, Handler: handler(n), ReadHeaderTimeout: time.Minute}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-n.Done():
		return n.Err()
	case <-ctx.Done():
		return errors.Join(server.Shutdown(context.Background()), shutDown(n))
	}
}

var shutDown = func(n *node.Node) error { return n.Shutdown(context.Background()) }
