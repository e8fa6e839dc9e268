package ringactor_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type Ticket struct {
	Customer string
	Opened   time.Time
	Tags     []string
	Closed   bool
}

var (
	tickets = ringactor.Define[Ticket]("ticket")

	putTicket = ringactor.Handle(tickets, "Put", func(_ *ringactor.Turn, state *Ticket, in Ticket) (struct{}, error) {
		*state = in
		return struct{}{}, nil
	})

	openByCustomer = ringactor.Index(tickets, "customer", func(t *Ticket) ringactor.Tuple {
		if t.Closed {
			return nil
		}
		return ringactor.Values(t.Customer, t.Opened)
	})

	byTag = ringactor.IndexEach(tickets, "tag", func(t *Ticket) (all []ringactor.Tuple) {
		for _, tag := range t.Tags {
			all = append(all, ringactor.Values(tag))
		}
		return all
	})
)

// printing stands in for the *testing.T that a harness needs.
type printing struct{}

func (printing) Helper()                           {}
func (printing) Errorf(format string, args ...any) { fmt.Printf(format, args...) }
func (printing) Context() context.Context          { return context.Background() }

func someTickets() ringactor.Node {
	n := ringactor.NewHarness(printing{}, tickets.Kind)
	for i, ticket := range []Ticket{{Customer: "ann", Tags: []string{"billing", "urgent"}}, {Customer: "bob"}, {Customer: "ann", Closed: true}, {Customer: "ann", Tags: []string{"urgent"}}, {Customer: "ann"}} {
		ticket.Opened = time.Date(2026, time.March, 1+i, 0, 0, 0, 0, time.UTC)
		_, _ = putTicket.Request(context.Background(), n, fmt.Sprint("t-", i+1), ticket)
	}
	return n
}

func ExampleIndex() {
	ctx, n := context.Background(), someTickets()

	for ticket, err := range openByCustomer.Find(ctx, n, ringactor.Equal("ann"), ringactor.Descending()) {
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(ticket.Key, ticket.State.Opened.Format(time.DateOnly))
	}
	// Output:
	// t-5 2026-03-05
	// t-4 2026-03-04
	// t-1 2026-03-01
}

func ExampleIndexEach() {
	ctx, n := context.Background(), someTickets()

	fmt.Println(byTag.Count(ctx, n, ringactor.Equal("urgent")))
	// Output: 2 <nil>
}

func ExampleDeclaredIndex_Page() {
	ctx, n := context.Background(), someTickets()

	for cursor := ""; ; {
		page, err := openByCustomer.Page(ctx, n, 2, ringactor.Equal("ann"), ringactor.AfterCursor(cursor))
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(len(page.Found), "from", page.Found[0].Key)
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	// Output:
	// 2 from t-1
	// 1 from t-5
}

func ExampleExpireAfter() {
	ctx, h := context.Background(), ringactor.NewHarness(printing{}, tickets.With(ringactor.ExpireAfter(24*time.Hour)))
	_, _ = putTicket.Request(ctx, h, "t-1", Ticket{Customer: "ann"})

	h.Advance(23 * time.Hour)
	fmt.Println(openByCustomer.Count(ctx, h))
	h.Advance(time.Hour)
	fmt.Println(openByCustomer.Count(ctx, h))
	// Output:
	// 1 <nil>
	// 0 <nil>
}
