//go:build long

package e2e

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// customersEnvironment makes the test's program an app that stores customers, with all commands.
const customersEnvironment = "E2E_CUSTOMERS"

// runCustomers runs an app whose message Register stores its text in every sort of record, followed by the name of the
// sort.
func runCustomers() int {
	type customer struct{ Address, Street, Email, Note string }
	customers := ringactor.Define[customer]("customer", ringactor.History(20, time.Hour))
	ringactor.Index(customers, "street", func(c *customer) ringactor.Tuple { return ringactor.Values(c.Street) })
	ringactor.Unique(customers, "email", func(c *customer) string { return c.Email })
	orders, drafts := ringactor.DefineItems[string, string](customers, "orders"), ringactor.DefineItems[string, string](customers, "drafts")
	moved := ringactor.DefineEvent[string](customers, "Moved").Expose()
	greet := ringactor.DefineActivity[string, int]("Greet")

	// A counter keeps nothing of the texts that pass through its partition.
	counters := ringactor.Define[int]("counter")
	count := ringactor.Handle(counters, "Count", func(_ *ringactor.Turn, n *int, _ string) (int, error) {
		*n++
		return *n, nil
	}).Expose()

	note := ringactor.Handle(customers, "Note", func(t *ringactor.Turn, c *customer, text string) (int, error) {
		c.Note = text
		drafts.Clear(t)
		return 0, nil
	}).Expose()
	ringactor.Handle(customers, "Profile", func(_ *ringactor.Turn, c *customer, _ string) (string, error) { return c.Address, nil }).Expose()
	fail := ringactor.Handle(customers, "Fail", func(*ringactor.Turn, *customer, string) (int, error) { return 0, errors.New("not now") })
	refuse := ringactor.Handle(customers, "Refuse", func(*ringactor.Turn, *customer, string) (int, error) { return 0, ringactor.Refuse("never", "not ever") })
	ringactor.Handle(customers, "Register", func(t *ringactor.Turn, c *customer, text string) (string, error) {
		*c = customer{Address: text + "-state", Street: text + "-index", Email: text + "-unique"}
		orders.Put(t, text+"-name", text+"-item")
		drafts.Put(t, text+"-draft", text+"-cleared")
		moved.Publish(t, text+"-event")
		t.After(24*time.Hour, note.Message(text+"-reminder"))
		greet.Run(t, text+"-activity")
		count.Send(t, "messages", text+"-sent")
		refuse.Send(t, t.Key(), text+"-letter")
		fail.Send(t, t.Key(), text+"-inbox")
		return text + "-reply", nil
	}).Expose()

	welcome := workflow.Define("welcome", func(*workflow.Run, int) (int, error) { return 0, nil })
	signup := workflow.Define("signup", func(w *workflow.Run, text string) (string, error) {
		workflow.Start(w, welcome, w.ID()+"-child", 0)
		_, err := workflow.Call(w, count, "runs", text+"-step").Get()
		return text + "-result", err
	}, workflow.Expose())

	greeting := greet.Implement(func(context.Context, string, string) (int, error) { return 0, errors.New("not now") }, ringactor.Backoff(time.Hour, time.Hour))
	app := cli.App{Name: "customers", Kinds: []ringactor.Kind{customers.With(greeting), counters.Kind, signup.Kind, welcome.Kind}}
	return app.Run(context.Background(), os.Args[1:], os.Stdout, os.Stderr)
}
