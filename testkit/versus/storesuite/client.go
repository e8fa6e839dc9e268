package storesuite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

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

func process(ctx context.Context, j deployed.Job) error {
	if linesOf[j.Data.Name] > 0 {
		return processCarts(ctx, j)
	}
	if j.IsServer {
		return j.Serve(ctx, records)
	}
	open := openRivven
	if j.System == postgres {
		open = openPostgres
	}
	s, err := open(ctx, j)
	if err != nil {
		return err
	}
	return deployed.Answer(ctx, client{store: s, model: newModel(j.Data.Keys), processes: j.Processes()}.measure)
}

// client runs the cases.
type client struct {
	store     store
	model     *model
	processes []int // whose processor time counts
}

//nolint:gosec // the random numbers only spread the load
func (c client) measure(ctx context.Context, r deployed.Round) (runner.Sample, error) {
	w, keys := runner.Window{Length: r.For, Processes: c.processes}, len(c.model.keys)
	switch r.Case {
	case loadCase:
		return c.load(ctx)
	case updateCase:
		return w.Run(callers, func(caller int) error { return c.update(ctx, caller, rand.IntN(keys)) })
	case singleCase:
		return w.Run(1, func(caller int) error { return c.update(ctx, caller, rand.IntN(keys)) })
	case crowdCase:
		return w.Run(crowdCallers, func(caller int) error { return c.update(ctx, caller, rand.IntN(keys)) })
	case deployed.Age:
		return runner.Sample{}, runner.Share(callers, r.Updates(keys)-c.model.updates(), func(caller, _ int) error { return c.update(ctx, caller, rand.IntN(keys)) })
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
	ended := time.Now()
	value := float64(keys) / ended.Sub(began).Seconds()
	return runner.Sample{Value: value, CPU: (runner.CPU(c.processes) - used) / time.Duration(keys), From: began, To: ended}, nil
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
