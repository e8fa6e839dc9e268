package storesuite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// cart is a plain Go state, as an app would have it.
type cart struct {
	Version int
	Lines   []cartLine
}

type cartLine struct {
	Sku, Title   string
	Count, Cents int
	Added        time.Time
}

// linesOf has the number of lines in a cart, by the name of the case and of its data.
var linesOf = map[string]int{smallCartCase: 18, largeCartCase: 450}

// cartAt returns a cart after some updates. The update to version n sets the count of line n%lines to n.
func cartAt(number, lines, version int) cart {
	r := rand.New(rand.NewPCG(uint64(number), 0)) //nolint:gosec // the same cart each time
	c := cart{Version: version, Lines: make([]cartLine, lines)}
	for i := range c.Lines {
		c.Lines[i] = cartLine{
			Sku: fmt.Sprintf("sku-%06d", r.IntN(1e6)), Title: fmt.Sprintf("Article %016x", r.Uint64()),
			Count: 1, Cents: 1000 + r.IntN(9000), Added: time.Unix(1.7e9+r.Int64N(1e7), 0).UTC(),
		}
	}
	for n := max(version-lines, 0) + 1; n <= version; n++ {
		c.Lines[n%lines].Count = n
	}
	return c
}

type setCount struct{ Line, Count int }

// cartStore is a system as the client sees it.
type cartStore interface {
	put(ctx context.Context, caller int, key string, c cart) error
	// update adds 1 to the version, too, and returns the sum.
	update(ctx context.Context, caller int, key string, change setCount) (int, error)
	get(ctx context.Context, caller int, key string) (cart, error)
}

// cartClient knows all carts exactly, because only one caller changes each.
type cartClient struct {
	store     cartStore
	lines     int
	versions  []int
	processes []int
}

func processCarts(ctx context.Context, j deployed.Job) error {
	if j.IsServer {
		return j.Serve(ctx, carts.Kind)
	}
	open := openRivvenCarts
	if j.System == postgres {
		open = openPostgresCarts
	}
	s, err := open(ctx, j)
	if err != nil {
		return err
	}
	return deployed.Answer(ctx, cartClient{s, linesOf[j.Data.Name], make([]int, j.Data.Keys), j.Processes()}.measure)
}

func cartKey(i int) string { return fmt.Sprintf("cart%09d", i) }

func (c cartClient) measure(ctx context.Context, r deployed.Round) (sample runner.Sample, err error) {
	if r.Case == loadCase {
		return sample, runner.Share(callers, len(c.versions), func(caller, i int) error {
			return c.store.put(ctx, caller, cartKey(i), cartAt(i, c.lines, 0))
		})
	}
	sample, err = runner.Window{Length: r.For, Processes: c.processes}.Run(callers, func(caller int) error {
		return c.update(ctx, caller, rand.IntN(len(c.versions)/callers)*callers+caller) //nolint:gosec // it only spreads the load
	})
	if err != nil {
		return sample, err
	}
	return sample, runner.Share(callers, len(c.versions), func(caller, i int) error { return c.check(ctx, caller, i) })
}

func (c cartClient) update(ctx context.Context, caller, i int) error {
	c.versions[i]++
	want := c.versions[i]
	got, err := c.store.update(ctx, caller, cartKey(i), setCount{Line: want % c.lines, Count: want})
	if err == nil && got != want {
		err = fmt.Errorf("%s has version %d, want %d", cartKey(i), got, want)
	}
	return err
}

func (c cartClient) check(ctx context.Context, caller, i int) error {
	got, err := c.store.get(ctx, caller, cartKey(i))
	if want := cartAt(i, c.lines, c.versions[i]); err == nil && (got.Version != want.Version || !slices.Equal(got.Lines, want.Lines)) {
		err = errors.New(cartKey(i) + " differs from what was written")
	}
	return err
}
