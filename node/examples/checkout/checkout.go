package main

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// Order is the input of a checkout.
type Order struct {
	Customer string
	Cents    int
	Lines    []Line
}

// Line is a number of one product.
type Line struct {
	Sku   string
	Count int
}

const approvalAbove = 100_00 // cents

var (
	approval = workflow.DefineSignal[bool]("Approve")
	checkout = workflow.Define("checkout", checkOut, workflow.Signals(approval), workflow.Expose())
)

// checkOut returns the numbers of the parcels. If it fails or is cancelled, all that it has done is undone.
func checkOut(w *workflow.Run, o Order) ([]string, error) {
	for _, line := range o.Lines {
		reserved := workflow.Call(w, reserve, line.Sku, line.Count)
		reserved.Compensate(func(int) { workflow.Call(w, restock, line.Sku, line.Count) })
		if _, err := reserved.Get(); err != nil {
			return nil, err
		}
	}
	if o.Cents > approvalAbove {
		w.SetStatus("waits for approval")
		if approved, err := approval.Receive(w, 48*time.Hour); err != nil {
			return nil, err
		} else if !approved {
			return nil, ringactor.Refuse("denied", "the order was not approved")
		}
		w.SetStatus("approved")
	}
	// This comes first, because a charge that is cancelled may have taken the money already.
	w.Compensate(func() { workflow.Do(w, void, Request{Order: w.ID()}) })
	if _, err := workflow.Do(w, charge, Request{Order: w.ID(), Customer: o.Customer, Cents: o.Cents}).Get(); err != nil {
		return nil, err
	}
	var parcels []workflow.Future[string]
	for _, line := range o.Lines {
		parcels = append(parcels, workflow.Do(w, ship, Request{Order: w.ID(), Customer: o.Customer, Line: line}))
	}
	return workflow.All(w, parcels...)
}
