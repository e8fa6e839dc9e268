package querysuite

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	ordersName = "orders"
	findCase   = "find/50"
	updateCase = "update/indexed"

	pageSize          = 50
	ordersPerCustomer = 200
	statuses          = 8
	noteBytes         = 200
)

// orderStore is a system as the client sees it. Callers are numbered from 0, and each makes one call at a time.
type orderStore interface {
	load(ctx context.Context, all iter.Seq2[string, *Order]) error
	// move changes an order, and returns its new version.
	move(ctx context.Context, caller int, key string, to *Move) (int64, error)
	// newest visits the first page of a customer's orders. The order is valid during the visit.
	newest(ctx context.Context, caller int, customer string, visit func(key string, o *Order)) error
	count(ctx context.Context, status int32) (int, error)
}

// orderModel is what changes of an order. It has no pointers, which the garbage collector would have to follow.
type orderModel struct {
	placed, version int64
	status          int32
}

// orderClient knows all orders exactly, because only one caller changes each. Order i is of customer
// i%customers, so a page is scattered over all keys.
type orderClient struct {
	store     orderStore
	processes []int
	orders    []orderModel
	customers int
	noise     string // from which the notes are cut
	clock     atomic.Int64
}

func openOrders(ctx context.Context, j deployed.Job) (measure, error) {
	open := openRivvenOrders
	if j.System == postgres {
		open = openPostgresOrders
	}
	store, err := open(ctx, j)
	return newOrderClient(store, j).measure, err
}

func newOrderClient(store orderStore, j deployed.Job) *orderClient {
	noise := make([]byte, 1<<16)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it never fails
	c := &orderClient{store: store, processes: j.Processes(), customers: j.Data.Keys / ordersPerCustomer, noise: base64.StdEncoding.EncodeToString(noise)}
	for i := range j.Data.Keys {
		c.orders = append(c.orders, orderModel{placed: c.clock.Add(1), status: int32(i % statuses)}) //nolint:gosec // below 8
	}
	return c
}

const keyBase = 100_000_000 // gives all keys the same length

func orderKey(i int) string    { return "order" + strconv.Itoa(keyBase+i) }
func customerKey(i int) string { return "customer" + strconv.Itoa(i) }

func (c *orderClient) note(i int) string {
	return c.noise[i*1009%(len(c.noise)-noteBytes):][:noteBytes]
}

func (c *orderClient) all(yield func(string, *Order) bool) {
	for i, o := range c.orders {
		if !yield(orderKey(i), &Order{Customer: customerKey(i % c.customers), Placed: o.placed, Status: o.status, Note: c.note(i)}) {
			return
		}
	}
}

//nolint:gosec // the random numbers only spread the load
func (c *orderClient) measure(ctx context.Context, r deployed.Round) (sample runner.Sample, err error) {
	w := runner.Window{Length: r.For, Processes: c.processes}
	moveAny := func(caller int) error { return c.move(ctx, caller, rand.IntN(len(c.orders)/callers)*callers+caller) }
	switch r.Case {
	case findCase:
		pages := c.pages()
		return w.Run(callers, func(caller int) error {
			customer := rand.IntN(c.customers)
			return c.find(ctx, caller, customer, pages[customer])
		})
	case updateCase:
		sample, err = w.Run(callers, moveAny)
	case deployed.Age:
		moved := int(c.clock.Load()) - len(c.orders)
		return sample, runner.Share(callers, r.Updates(len(c.orders))-moved, func(caller, _ int) error { return moveAny(caller) })
	case deployed.Load:
		err = c.store.load(ctx, c.all)
	default:
		err = errors.New("there is no such case")
	}
	if err != nil {
		return sample, err
	}
	return sample, c.checkIndexes(ctx)
}

func (c *orderClient) move(ctx context.Context, caller, i int) error {
	o := &c.orders[i]
	o.placed, o.status, o.version = c.clock.Add(1), (o.status+1)%statuses, o.version+1
	version, err := c.store.move(ctx, caller, orderKey(i), &Move{Placed: o.placed, Status: o.status})
	if err == nil && version != o.version {
		err = fmt.Errorf("%s has version %d, want %d", orderKey(i), version, o.version)
	}
	return err
}

// pages returns the newest orders of each customer.
func (c *orderClient) pages() [][]int {
	pages := make([][]int, c.customers)
	for i := range c.orders {
		pages[i%c.customers] = append(pages[i%c.customers], i)
	}
	for customer, page := range pages {
		slices.SortFunc(page, func(a, b int) int { return cmp.Compare(c.orders[b].placed, c.orders[a].placed) })
		pages[customer] = page[:pageSize]
	}
	return pages
}

func (c *orderClient) find(ctx context.Context, caller, customer int, want []int) error {
	name, found, right := customerKey(customer), 0, 0
	err := c.store.newest(ctx, caller, name, func(key string, o *Order) {
		if found++; found > len(want) {
			return
		}
		i := want[found-1]
		if key == orderKey(i) && o.GetCustomer() == name && c.orders[i] == (orderModel{o.GetPlaced(), o.GetVersion(), o.GetStatus()}) && o.GetNote() == c.note(i) {
			right++
		}
	})
	if err == nil && (found != pageSize || right != pageSize) {
		err = fmt.Errorf("the page of %s has %d orders, of which %d are right", name, found, right)
	}
	return err
}

// checkIndexes reads the pages of some customers, and counts the orders of each status.
func (c *orderClient) checkIndexes(ctx context.Context) error {
	for customer, page := range c.pages()[:min(c.customers, 100)] {
		if err := c.find(ctx, 0, customer, page); err != nil {
			return err
		}
	}
	var counts [statuses]int
	for _, o := range c.orders {
		counts[o.status]++
	}
	for status := range int32(statuses) {
		if got, err := c.store.count(ctx, status); err != nil || got != counts[status] {
			return errors.Join(err, fmt.Errorf("%d orders have status %d, want %d", got, status, counts[status]))
		}
	}
	return nil
}
