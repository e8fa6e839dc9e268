//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	exampleKills    = 3 // without -e2e.kills
	exampleCallers  = 4
	exampleInterval = 100 * time.Millisecond // the least time between two operations of a caller
	// bookingTime is how long the payment service takes to answer, so that kills hit charges.
	bookingTime = 150 * time.Millisecond
)

// example is a cluster of three processes of a program in node/examples.
type example struct {
	*appCluster
	seed uint64
}

func startExample(t *testing.T, name string, flags ...string) *example {
	t.Helper()
	e := newExample(t, name)
	e.flags = flags
	for _, m := range e.members {
		e.run(m)
	}
	e.wait(e.members[0], 3)
	return e
}

func newExample(t *testing.T, name string) *example {
	t.Helper()
	return newExampleOf(t, mustBuild(t, "node/examples/"+name))
}

func newExampleOf(t *testing.T, program string) *example {
	t.Helper()
	e := &example{appCluster: newAppCluster(t, 3), seed: *killSeed}
	if e.seed == 0 {
		e.seed = rand.Uint64()
	}
	e.programs = programs{node: program}
	return e
}

func (e *example) run(m *member) {
	writeFile(e.t, m.config, []byte(m.yaml()))
	args := []string{"run", "--config", m.config, "--listen", fmt.Sprint("127.0.0.1:", e.ports[m.id-1])}
	m.runProgram(e.programs.node, m.environment, append(args, e.flags...)...)
}

// post sends a message. A change needs an id.
func (e *example) post(kind, key, message, id, body string, answer any) error {
	return e.send(http.MethodPost, fmt.Sprintf("/v1/kinds/%s/keys/%s/%s", kind, key, message), id, body, answer)
}

// send repeats a request at the next node until there is an answer. That must be no refusal.
func (e *example) send(method, path, id, body string, answer any) error {
	ctx, cancel := context.WithTimeout(e.t.Context(), patience)
	defer cancel()
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for ; ; <-pace.C {
		url := fmt.Sprintf("http://127.0.0.1:%d%s", e.ports[e.calls.Add(1)%3], path)
		request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/json")
		if id != "" {
			request.Header.Set("Idempotency-Key", id)
		}
		var text []byte
		res, err := e.http.Do(request)
		if err == nil {
			text, err = io.ReadAll(res.Body)
			_ = res.Body.Close()
		}
		switch {
		case err == nil && res.StatusCode == http.StatusOK:
			return json.Unmarshal(text, answer)
		case err == nil && res.StatusCode != 503 && res.StatusCode != 504:
			return fmt.Errorf("%s: %s", url, text)
		case ctx.Err() != nil:
			return fmt.Errorf("%s: %w", url, ctx.Err())
		}
	}
}

func (e *example) mustPost(kind, key, message, id, body string) {
	e.t.Helper()
	if err := e.post(kind, key, message, id, body, &struct{}{}); err != nil {
		e.t.Fatal(err)
	}
}

// underKills calls operation with 1, 2, … from several goroutines, while it kills one node after
// the other. It returns the number of calls, which have all ended by then.
func (e *example) underKills(operation func(number int64, random *rand.Rand) error) int64 {
	kills := exampleKills
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "e2e.kills" {
			kills = *killCount
		}
	})
	e.t.Logf("-e2e.kills=%d -e2e.seed=%d", kills, e.seed)
	var begun, ended atomic.Int64
	var stop atomic.Bool
	var running sync.WaitGroup
	end := func() {
		stop.Store(true)
		running.Wait()
	}
	defer end()
	for i := range uint64(exampleCallers) {
		running.Go(func() {
			random, pace := rand.New(rand.NewPCG(e.seed, i+1)), time.NewTicker(exampleInterval)
			defer pace.Stop()
			for ; !stop.Load(); <-pace.C {
				if err := operation(begun.Add(1), random); err != nil {
					e.t.Error(err)
					return
				}
				ended.Add(1)
			}
		})
	}
	progress := func() {
		want := ended.Load() + 5*exampleCallers
		e.until("callers are served", patience, func(context.Context) error {
			if e.t.Failed() {
				e.t.FailNow()
			}
			if got := ended.Load(); got < want {
				return fmt.Errorf("%d of %d operations", got, want)
			}
			return nil
		})
	}
	random := rand.New(rand.NewPCG(e.seed, 0))
	for range kills {
		progress()
		victim := e.members[random.IntN(3)]
		victim.kill()
		progress()
		e.run(victim)
		e.wait(victim, 3)
	}
	end()
	return begun.Load()
}

// paymentService books each idempotency key once, and declines the customer "broke".
type paymentService struct {
	mu       sync.Mutex
	booked   map[string]bool     // idempotency keys
	charges  map[string][]string // their keys by order, also those that were declined
	refunds  map[string]int      // by receipt, which is the key of the charge
	repeated int
}

func (p *paymentService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Order, Customer, Receipt string }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	key := r.Header.Get("Idempotency-Key")
	p.mu.Lock()
	switch {
	case p.booked[key]:
		p.repeated++
	case r.URL.Path == "/charges":
		p.charges[body.Order] = append(p.charges[body.Order], key)
	default:
		p.refunds[body.Receipt]++
	}
	p.booked[key] = true
	p.mu.Unlock()
	<-time.After(bookingTime)
	if body.Customer == "broke" {
		w.WriteHeader(http.StatusPaymentRequired)
	}
	_, _ = fmt.Fprintf(w, `{"receipt": %q}`, key)
}

type order struct {
	Customer, Sku, Payment, Receipt, Cancelled string
	Count                                      int64
	Reserved                                   bool
}

// agrees returns an error unless an order has ended, and the service has booked just what it says.
func (p *paymentService) agrees(key string, o order) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	charges, refunds := p.charges[key], p.refunds[o.Receipt]
	charged, ok := slices.Equal(charges, []string{o.Receipt}), false
	switch {
	case o.Payment == "PAID":
		ok = charged && refunds == 0 && o.Customer == "good" && o.Cancelled == "" && o.Reserved
	case o.Reserved || o.Customer == "good" && o.Cancelled != "late": // a busy machine may be late
	case o.Payment == "REFUNDED":
		ok = charged && refunds == 1
	case o.Payment == "UNPAID":
		ok = o.Cancelled != "" && (len(charges) == 0 && o.Cancelled != "declined" || len(charges) == 1 && o.Customer == "broke")
	}
	if !ok {
		return fmt.Errorf("order %s is %+v, with the charges %q and %d refunds", key, o, charges, refunds)
	}
	return nil
}

// TestExampleOrderKills kills the processes of the order service. Each order is charged under one
// id, the cancelled ones are refunded once, and the stock is exact.
func TestExampleOrderKills(t *testing.T) {
	t.Parallel()
	const supply = 1_000_000
	service := &paymentService{booked: map[string]bool{}, charges: map[string][]string{}, refunds: map[string]int{}}
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	e := startExample(t, "orders", "--payments", server.URL)
	skus := []string{"tea", "milk", "sugar"}
	for _, sku := range skus {
		e.mustPost("stock", sku, "Restock", "first", fmt.Sprintf(`{"count": %d, "cents": 350}`, supply))
	}
	placed := e.underKills(func(number int64, random *rand.Rand) error {
		key, customer := fmt.Sprint("o-", number), []string{"broke", "fickle", "good", "good", "good"}[random.IntN(5)]
		body := fmt.Sprintf(`{"customer": %q, "sku": %q, "count": %d}`, customer, skus[random.IntN(len(skus))], 1+random.IntN(5))
		if err := e.post("order", key, "Place", "place", body, &order{}); err != nil || customer != "fickle" {
			return err
		}
		<-time.After(time.Duration(random.IntN(3)) * bookingTime) // before, during or after the charge
		return e.post("order", key, "Cancel", "cancel", "{}", &order{})
	})

	sold, ends := map[string]int64{}, map[string]int{}
	for number := int64(1); number <= placed; number++ {
		key, o := fmt.Sprint("o-", number), order{}
		e.until("the order ends", patience, func(context.Context) error {
			if err := e.post("order", key, "Get", "", "{}", &o); err != nil {
				return err
			}
			return service.agrees(key, o)
		})
		ends[strings.TrimSpace(o.Payment+" "+o.Cancelled)]++
		if o.Payment == "PAID" {
			sold[o.Sku] += o.Count
		}
	}
	for _, sku := range skus {
		e.until("the stock is exact", patience, func(context.Context) error {
			var left struct {
				Count int64 `json:",string"`
			}
			if err := e.post("stock", sku, "Get", "", "{}", &left); err != nil {
				return err
			}
			return item{sku, supply - sold[sku]}.is(left.Count, nil)
		})
	}
	service.mu.Lock()
	defer service.mu.Unlock()
	t.Logf("%d orders: %v; %d calls of the payment service were repeated", placed, ends, service.repeated)
	if ends["PAID"] == 0 {
		t.Error("no order was paid")
	}
	e.noPanics()
}

// TestExampleBankKills kills the processes of the bank. Each balance is what its transfers add up to.
func TestExampleBankKills(t *testing.T) {
	t.Parallel()
	const opening = 1_000_000_000
	e := startExample(t, "bank")
	var moved [20]atomic.Int64 // by account
	var returned atomic.Int64
	for i := range len(moved) {
		e.mustPost("account", fmt.Sprint("a-", i), "Open", "open", fmt.Sprintf(`{"cents": %d}`, opening))
	}
	transfers := e.underKills(func(number int64, random *rand.Rand) error {
		from, to, cents := random.IntN(len(moved)), random.IntN(len(moved)+2), 1+random.Int64N(10_000)
		if to < len(moved) {
			moved[from].Add(-cents)
			moved[to].Add(cents)
		} else {
			returned.Add(1) // there is no such account
		}
		body := fmt.Sprintf(`{"to": "a-%d", "cents": %d}`, to, cents)
		return e.post("account", fmt.Sprint("a-", from), "Transfer", fmt.Sprint(number), body, &struct{}{})
	})
	for i := range len(moved) {
		e.until("the balance is exact", patience, func(context.Context) error {
			var got struct {
				Balance, Pending int64 `json:",string"`
			}
			err := e.post("account", fmt.Sprint("a-", i), "Get", "", "{}", &got)
			if want := opening + moved[i].Load(); err == nil && (got.Balance != want || got.Pending != 0) {
				return fmt.Errorf("account %d is %+v, want %d", i, got, want)
			}
			return err
		})
	}
	t.Logf("%d transfers, of which %d came back", transfers, returned.Load())
	e.noPanics()
}
