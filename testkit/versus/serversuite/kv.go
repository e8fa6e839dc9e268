package serversuite

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	valueBytes       = 128
	maxCallers       = 64
	callersPerClient = 10 // as in etcd's published benchmark
)

// KV returns the suite "kv": writes, linearizable reads, transactions, keep-alives and hand-overs of a
// lock through the public client API. The clients run in a process of their own.
func KV() runner.Suite {
	measures := map[string]runner.Measure{rivven: measureKV, etcd: measureKV}
	withoutConsul := maps.Clone(measures)
	all := systems(rivven, etcd, consul)
	if _, err := exec.LookPath(consul); err != nil {
		all[2].Settings = "left out: the program consul is not installed"
	} else {
		measures[consul] = measureKV
	}
	limits := []runner.Limit{{Against: etcd, AtLeast: 1}, {Against: consul, AtLeast: 1}}
	const atDistance = "the callers are one round trip from every server, and all clients are given only the leader's address"
	return runner.Suite{Name: "kv", AtDistance: atDistance, Systems: all, Process: runner.Jobs(process), Cases: []runner.Case{
		{Name: "put/1", Unit: "1/s", Measure: measures, Limits: limits},
		{Name: "put/64", Unit: "1/s", Measure: measures, Limits: limits},
		{Name: "get/64", Unit: "1/s", Measure: measures, Limits: limits},
		{Name: "txn/64", Unit: "1/s", Measure: withoutConsul, Limits: limits},
		{Name: "keepalive/10000", Unit: "1/s", Measure: withoutConsul, Limits: limits},
		{Name: "handover/64", Unit: "1/s", Measure: withoutConsul, Limits: limits},
	}}
}

// job is what the process of the clients is told to do.
type job struct {
	System, Case string
	For          time.Duration
	Addresses    []string
	Servers      []int // the ids of their processes
}

func measureKV(ctx context.Context, r runner.Round) (sample runner.Sample, err error) {
	s, err := start(ctx, r)
	if err != nil {
		return sample, err
	}
	defer s.stop()
	j := job{System: r.System, Case: r.Case, For: r.For, Addresses: s.addresses}
	if r.Distance.IsFar() {
		leader, err := findLeader(ctx, r.System, s.addresses)
		if err != nil {
			return sample, err
		}
		j.Addresses = []string{leader}
	}
	for _, c := range s.commands {
		j.Servers = append(j.Servers, c.Process.Pid)
	}
	return runner.SampleOf(runner.Start(ctx, r, runner.Job(j)))
}

// store is a client of one system.
type store struct {
	put          func(ctx context.Context, key string, value []byte) error
	get          func(ctx context.Context, key string) error
	coordination coordination // nil for Consul
}

func open(system string, addresses []string) (store, error) {
	switch system {
	case rivven:
		c, err := client.New(client.Config{Addresses: addresses})
		return store{
			coordination: rivvenCoordination{c},
			put: func(ctx context.Context, key string, value []byte) error {
				_, err := c.PutConfig(ctx, key, value)
				return err
			},
			get: func(ctx context.Context, key string) error {
				_, err := c.GetConfig(ctx, key)
				return err
			},
		}, err
	case etcd:
		c, err := clientv3.New(clientv3.Config{Endpoints: addresses, DialTimeout: readyTimeout})
		return store{
			coordination: etcdCoordination{c},
			put: func(ctx context.Context, key string, value []byte) error {
				_, err := c.Put(ctx, key, string(value))
				return err
			},
			get: func(ctx context.Context, key string) error {
				_, err := c.Get(ctx, key)
				return err
			},
		}, err
	}
	c := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callersPerClient}}
	do := func(ctx context.Context, method, path string, body []byte) error {
		request, err := http.NewRequestWithContext(ctx, method, "http://"+addresses[0]+"/v1/kv/"+path, bytes.NewReader(body))
		if err != nil {
			return err
		}
		response, err := c.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close() //nolint:errcheck // it was read
		if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode == http.StatusOK {
			return err
		}
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	return store{
		put: func(ctx context.Context, key string, value []byte) error { return do(ctx, http.MethodPut, key, value) },
		get: func(ctx context.Context, key string) error { return do(ctx, http.MethodGet, key+"?consistent", nil) },
	}, nil
}

// process runs the clients and prints the sample.
func process(ctx context.Context, j job) error {
	operation, count, _ := strings.Cut(j.Case, "/")
	size, err := strconv.Atoi(count)
	if err != nil {
		return fmt.Errorf("case %s: %w", j.Case, err)
	}
	callers := min(size, maxCallers)
	var clients []store
	for range (callers + callersPerClient - 1) / callersPerClient {
		s, err := open(j.System, j.Addresses)
		if err != nil {
			return err
		}
		clients = append(clients, s)
	}
	requests, w := make([]request, callers), runner.Window{Length: j.For, Processes: append(j.Servers, os.Getpid())}
	// Each key exists before the measurement.
	if err := runner.Together(callers, func(caller int) error {
		return insist(ctx, func() error {
			return clients[caller/callersPerClient].put(ctx, keyOf(caller), make([]byte, valueBytes))
		})
	}); err != nil {
		return err
	}
	for caller := range callers {
		s, key := clients[caller/callersPerClient], keyOf(caller)
		share := (size + caller) / callers // they add up to size
		w.Operations = append(w.Operations, share)
		if err := insist(ctx, func() (err error) {
			requests[caller], err = s.prepare(ctx, operation, key, share)
			return err
		}); err != nil {
			return err
		}
	}
	sample, err := w.Run(callers, func(caller int) error { return requests[caller](ctx) })
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(sample)
}

func keyOf(caller int) string { return fmt.Sprintf("key%d", caller) }

// request is what a caller repeats.
type request func(ctx context.Context) error

// prepare returns the request of a caller that has a key of its own, and a share of the leases.
func (s store) prepare(ctx context.Context, operation, key string, leases int) (request, error) {
	switch operation {
	case "get":
		return func(ctx context.Context) error { return s.get(ctx, key) }, nil
	case "txn":
		return transactions(s.coordination, "txn/"+key), nil
	case "keepalive":
		return keepAlives(ctx, s.coordination, leases)
	case "handover":
		return handOvers(ctx, s.coordination)
	}
	return func(ctx context.Context) error { return s.put(ctx, key, make([]byte, valueBytes)) }, nil
}

// insist repeats a request until the cluster answers for the first time.
func insist(ctx context.Context, request func() error) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return runner.Until(ctx, request)
}
