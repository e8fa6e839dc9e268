package storesuite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// ready is the line that a process prints once it has started.
const ready = "ready"

// job is what a process is told when it starts.
type job struct {
	System   string
	Keys     int
	IsServer bool
	Node     node.Config // of rivven
	Admin    []string    // the addresses of the servers' admin APIs
	Database string      // the URL of PostgreSQL
	Servers  []int       // their processes
}

// round is a line to the client, which answers with a runner.Sample.
type round struct {
	Case string
	For  time.Duration
}

// store is a system as its client sees it. Callers are numbered from 0, and each makes one call at
// a time.
type store interface {
	// encode returns the file that load reads.
	encode(m *model) []byte
	// load returns the number of keys that it has stored.
	load(ctx context.Context, file []byte) (int, error)
	// afterLoad does what the system's manual recommends after a bulk load.
	afterLoad(ctx context.Context) error
	// update replaces the first bytes of a key's data, adds 1 to its counter and returns the sum.
	update(ctx context.Context, caller int, key string, patch []byte) (int64, error)
	read(ctx context.Context, caller int, key string) (record, error)
	// scan visits all keys in order. The record is valid during the visit.
	scan(ctx context.Context, visit func(key string, r record) error) error
}

func process(ctx context.Context, j job) error {
	open := openRivven
	if j.System == postgres {
		open = openPostgres
	}
	s, err := open(ctx, j)
	if err != nil {
		return err
	}
	fmt.Println(ready)
	if j.IsServer {
		_, err := io.Copy(io.Discard, os.Stdin) // until the suite closes it
		return err
	}
	c := client{store: s, model: newModel(j.Keys), processes: append(slices.Clone(j.Servers), os.Getpid())}
	return c.serve(ctx, json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout))
}

// client runs the cases.
type client struct {
	store     store
	model     *model
	processes []int // whose processor time counts
}

func (c client) serve(ctx context.Context, rounds *json.Decoder, samples *json.Encoder) error {
	for {
		var r round
		if err := rounds.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		sample, err := c.measure(ctx, r)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Case, err)
		}
		if err := samples.Encode(sample); err != nil {
			return err
		}
	}
}

//nolint:gosec // the random numbers only spread the load
func (c client) measure(ctx context.Context, r round) (runner.Sample, error) {
	w, keys := runner.Window{Length: r.For, Processes: c.processes}, len(c.model.keys)
	switch r.Case {
	case loadCase:
		return c.load(ctx)
	case updateCase:
		return w.Run(callers, func(caller int) error { return c.update(ctx, caller, rand.IntN(keys)) })
	case mixedCase:
		popular := newZipf(keys)
		return w.Run(callers, func(caller int) error {
			if rand.IntN(2) == 0 {
				return c.read(ctx, caller, popular.pick(rand.Float64()))
			}
			return c.update(ctx, caller, popular.pick(rand.Float64()))
		})
	case readCase:
		return w.Run(callers, func(caller int) error { return c.read(ctx, caller, rand.IntN(keys)) })
	case scanCase:
		return c.repeat(r.For, func() error { return c.scan(ctx) })
	}
	return runner.Sample{}, errors.New("there is no such case")
}

// repeat calls a function that handles all keys, once or until d has passed. The value is the number
// of keys per second.
func (c client) repeat(d time.Duration, all func() error) (runner.Sample, error) {
	used, began, keys := runner.CPU(c.processes), time.Now(), 0
	for ; keys == 0 || time.Since(began) < d; keys += len(c.model.keys) {
		if err := all(); err != nil {
			return runner.Sample{}, err
		}
	}
	value := float64(keys) / time.Since(began).Seconds()
	return runner.Sample{Value: value, CPU: (runner.CPU(c.processes) - used) / time.Duration(keys)}, nil
}

func (c client) load(ctx context.Context) (runner.Sample, error) {
	file := c.store.encode(c.model)
	sample, err := c.repeat(0, func() error {
		stored, err := c.store.load(ctx, file)
		if err == nil && stored != len(c.model.keys) {
			err = fmt.Errorf("%d keys were stored, want %d", stored, len(c.model.keys))
		}
		return err
	})
	if err == nil {
		err = c.store.afterLoad(ctx)
	}
	if err == nil {
		err = c.scan(ctx)
	}
	return sample, err
}

func (c client) update(ctx context.Context, caller, i int) error {
	k := &c.model.keys[i]
	stamp, atLeast := k.beginUpdate()
	counter, err := c.store.update(ctx, caller, k.name(), c.model.patch(i, stamp))
	if err != nil {
		return fmt.Errorf("updating %s: %w", k.name(), err)
	}
	return k.endUpdate(stamp, atLeast, counter)
}

func (c client) read(ctx context.Context, caller, i int) error {
	k := &c.model.keys[i]
	atLeast := k.answered()
	r, err := c.store.read(ctx, caller, k.name())
	if err != nil {
		return fmt.Errorf("reading %s: %w", k.name(), err)
	}
	return c.model.check(i, atLeast, r)
}

func (c client) scan(ctx context.Context) error {
	keys, i := c.model.keys, 0
	err := c.store.scan(ctx, func(key string, r record) error {
		if i == len(keys) || key != keys[i].name() {
			return fmt.Errorf("the scan has returned %s after %d keys", key, i)
		}
		i++
		return c.model.check(i-1, keys[i-1].answered(), r)
	})
	if err == nil && i < len(keys) {
		err = fmt.Errorf("the scan has ended after %d of %d keys", i, len(keys))
	}
	return err
}
