//go:build long

package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var serviceSize = flag.Int("e2e.service-size", 1, "how often TestUpdatesFromAService goes through 20 kills, a deployment, a split and a rollback")

// tillEnvironment makes the test's program a version of the app with tills.
const tillEnvironment = "E2E_TILL_VERSION"

type takings struct{ Sales, Cents int64 }

// The second version adds a field to the update, and a query.
type (
	firstSale  struct{ Cents int64 }
	secondSale struct {
		Cents int64
		Clerk string
	}
	anySale interface{ cents() int64 }
)

func (s firstSale) cents() int64  { return s.Cents }
func (s secondSale) cents() int64 { return s.Cents }

var (
	tillTotal = workflow.DefineQuery[struct{}, takings]("Total")
	tillSales = workflow.DefineQuery[struct{}, int64]("Sales")
	errNoSale = ringactor.Refuse("no_sale", "a sale needs an amount")
)

// tillApp counts each sale twice: in a run, and in a durable actor that the update's handler calls.
type tillApp[Sale anySale] struct {
	safes *ringactor.Typed[takings]
	tills *workflow.Workflow[takings, takings]
	sell  workflow.Update[Sale, int64]
}

func newTillApp[Sale anySale](isSecond bool) tillApp[Sale] {
	app := tillApp[Sale]{safes: ringactor.Define[takings]("safe"), sell: workflow.DefineUpdate[Sale, int64]("Sell")}
	deposit := ringactor.Handle(app.safes, "Deposit", func(_ *ringactor.Turn, safe *takings, cents int64) (struct{}, error) {
		*safe = takings{safe.Sales + 1, safe.Cents + cents}
		return struct{}{}, nil
	})
	options := []workflow.Option{workflow.Updates(app.sell), workflow.Queries(tillTotal), workflow.ExposeOnly("Start", "Sell", "Total")}
	if isSecond {
		options = append(options, workflow.Queries(tillSales), workflow.ExposeOnly("Sales"))
	}
	app.tills = workflow.Define("till", func(w *workflow.Run, before takings) (takings, error) {
		now := before
		tillTotal.Answer(w, func(struct{}) (takings, error) { return now, nil })
		if isSecond {
			tillSales.Answer(w, func(struct{}) (int64, error) { return now.Sales, nil })
		}
		app.sell.Handle(w, func(s Sale) error {
			if s.cents() == 0 {
				return errNoSale
			}
			return nil
		}, func(w *workflow.Run, s Sale) (int64, error) {
			_, err := workflow.Call(w, deposit, w.ID(), s.cents()).Get()
			now = takings{now.Sales + 1, now.Cents + s.cents()}
			return now.Sales, err
		})
		if err := w.Await(func() bool { return now.Sales >= before.Sales+20 && !w.Updating() }); err != nil {
			return now, err
		}
		return now, workflow.Continue(w, now)
	}, options...)
	return app
}

func (app tillApp[Sale]) run() int {
	return cli.App{Name: "tills", Kinds: []ringactor.Kind{app.safes.Kind, app.tills.With()}}.Run(context.Background(), os.Args[1:], os.Stdout, os.Stderr)
}

func runTillVersion(version string) int {
	if version == "second" {
		return newTillApp[secondSale](true).run()
	}
	return newTillApp[firstSale](false).run()
}

// tillService is the test's own process, which is no node and has the second version all the time.
type tillService struct {
	*cluster
	tillApp[secondSale]
	operator *client.Client
	nodes    ringactor.Node
	attempts atomic.Int64
	restarts int
	pace     time.Duration                          // between two sales of a till; 0 is as fast as possible
	sold     [6]struct{ sales, cents atomic.Int64 } // by till, as the service was told
}

func (s *tillService) connect(cfg client.Config, members ...*member) *client.Client {
	for _, m := range members {
		cfg.Addresses = append(cfg.Addresses, fmt.Sprint("127.0.0.1:", m.admin))
	}
	c, err := client.New(cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

func (s *tillService) start(version string, members ...*member) {
	for _, m := range members {
		tokens := filepath.Join(s.dir, fmt.Sprint("tokens", m.id))
		writeFile(s.t, tokens, []byte("admin operator operator-s3cret\ncaller+states:till,safe web web-s3cret\n"))
		writeFile(s.t, m.config, fmt.Appendf(nil, "%s    token_file: %q\n", m.yaml(), tokens))
		m.runProgram(os.Args[0], []string{tillEnvironment + "=" + version}, "run", "--config", m.config)
	}
	for _, m := range members {
		c := s.connect(client.Config{Token: "operator-s3cret"}, m)
		s.until("the node is ready", patience, func(ctx context.Context) error {
			_, err := c.Ready(ctx)
			return err
		})
	}
}

func (s *tillService) till(number int) workflow.Target {
	return s.tills.Run(s.nodes, fmt.Sprint(number))
}

// sellTwo sends two updates at once. It gives them no ids and never repeats them, because that is the client's job.
func (s *tillService) sellTwo(till int) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	before, places, faults := s.sold[till].sales.Load(), make([]int64, 2), make([]error, 2)
	var both sync.WaitGroup
	for i := range int64(2) {
		s.sold[till].cents.Add(before + i + 1)
		both.Go(func() { places[i], faults[i] = s.sell.Send(ctx, s.till(till), secondSale{before + i + 1, "ann"}) })
	}
	both.Wait()
	if err := errors.Join(faults...); err != nil || slices.Min(places) != before+1 || slices.Max(places) != before+2 {
		return errors.Join(fmt.Errorf("till %d: after %d sales, the next two have the numbers %v", till, before, places), err)
	}
	s.sold[till].sales.Add(2)
	return nil
}

// sellDuring keeps all tills busy while faults runs.
func (s *tillService) sellDuring(faults func()) {
	var stop atomic.Bool
	var clerks sync.WaitGroup
	defer clerks.Wait()
	defer stop.Store(true)
	for till := range s.sold {
		clerks.Go(func() {
			for ticks := time.Tick(s.pace); !stop.Load(); {
				if ticks != nil {
					<-ticks
				}
				if err := s.sellTwo(till); err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	faults()
}

// awaitSales waits until every till has begun and completed further sales.
func (s *tillService) awaitSales() {
	var before [len(s.sold)]int64
	for till := range before {
		before[till] = s.sold[till].sales.Load()
	}
	s.until("all tills sell", patience, func(context.Context) error {
		if s.t.Failed() {
			s.t.FailNow()
		}
		for till, sales := range before {
			if s.sold[till].sales.Load() <= sales+2 {
				return fmt.Errorf("till %d stands at %d sales", till, sales)
			}
		}
		return nil
	})
}

// deploy drains each node once for the new version, with ten kills before, between and after. It takes the nodes in the
// order in which the client does, so that most kills end the node that the client uses.
func (s *tillService) deploy(from, to string) {
	versions := []string{from, from, from}
	for step := range 13 {
		i := s.restarts % len(s.members)
		s.restarts++
		if m := s.members[i]; step%4 == 1 { // once for each node
			versions[i] = to
			m.signal(interrupt)
			if code := m.wait(patience); code != 0 {
				s.t.Fatalf("node %d exits with %d", m.id, code)
			}
		} else {
			m.kill()
		}
		s.start(versions[i], s.members[i])
		s.awaitSales()
	}
}

func (s *tillService) expectQuery(want error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	if _, err := tillSales.Ask(ctx, s.till(0), struct{}{}); !errors.Is(err, want) {
		s.t.Errorf("the query of the second version: got %v, want %v", err, want)
	}
}

func (s *tillService) goThroughFaults(partitions uint32) {
	s.deploy("first", "second")
	s.expectQuery(nil)
	s.until("the split begins", patience, func(ctx context.Context) error {
		_, err := s.operator.SplitKind(ctx, "till", client.KindSplit{To: partitions})
		return err
	})
	s.deploy("second", "first")
	s.expectQuery(ringactor.ErrNotExposed)
	s.until("the split has ended", patience, func(ctx context.Context) error {
		kind, err := s.operator.Kind(ctx, "till")
		if err == nil && (kind.Partitions < partitions || kind.Splitting > 0) {
			return fmt.Errorf("the kind is %+v", kind)
		}
		return err
	})
	s.awaitSales()
}

func (s *tillService) checkTakings() {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	safes, sales := map[string]takings{}, int64(0)
	for safe, err := range s.safes.Scan(ctx, s.nodes) {
		if err != nil {
			s.t.Fatal(err)
		}
		safes[safe.Key] = safe.State
	}
	for till := range s.sold {
		want := takings{s.sold[till].sales.Load(), s.sold[till].cents.Load()}
		if got, err := tillTotal.Ask(ctx, s.till(till), struct{}{}); err != nil || got != want || safes[fmt.Sprint(till)] != want {
			s.t.Errorf("till %d has %v (%v) and its safe %v, want %v", till, got, err, safes[fmt.Sprint(till)], want)
		}
		sales += want.Sales
	}
	s.t.Logf("%d updates took effect once through %d restarts; the service sent %d HTTP requests", sales, s.restarts, s.attempts.Load())
}

func (s *tillService) countAttempt(context.Context, http.Header) { s.attempts.Add(1) }

func (s *tillService) openTills() {
	for till := range s.sold {
		s.until("the till validates sales", patience, func(ctx context.Context) error {
			run, started := s.tills.Start(ctx, s.nodes, fmt.Sprint(till), takings{})
			if _, err := s.sell.Send(ctx, run, secondSale{}); !errors.Is(err, errNoSale) {
				return errors.Join(errors.New("an empty sale was not refused"), started, err)
			}
			return nil
		})
	}
}

func TestUpdatesFromAService(t *testing.T) {
	s := &tillService{cluster: newCluster(t, 3), tillApp: newTillApp[secondSale](true)}
	s.operator = s.connect(client.Config{Token: "operator-s3cret"}, s.members...)
	s.nodes = ringactor.Via(s.connect(client.Config{Token: "web-s3cret", AddHeaders: s.countAttempt}, s.members...))
	s.start("first", s.members...)
	s.openTills()
	s.sellDuring(func() {
		for round := range *serviceSize {
			s.goThroughFaults(uint32(round + 2))
		}
	})
	s.checkTakings()
}
