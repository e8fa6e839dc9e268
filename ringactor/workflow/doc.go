// Package workflow runs a process with many steps as one ordinary function. The function may take months, and goes on
// where it was after any crash or deployment.
//
//	var checkout = workflow.Define("checkout", func(w *workflow.Run, o Order) (Receipt, error) {
//		reserved := workflow.Call(w, reserve, o.Sku, o.Count)
//		reserved.Compensate(func(int) { workflow.Call(w, restock, o.Sku, o.Count) })
//		if _, err := reserved.Get(); err != nil {
//			return Receipt{}, err
//		}
//		return workflow.Do(w, charge, Charge{Cents: o.Cents}).Get()
//	})
//
//	receipt, err := checkout.Execute(ctx, n, "o-1", order)
//
// A workflow is a durable kind, and each run is one of its keys. A run keeps a journal of its steps and of what has
// arrived for it. Whenever something arrives, the function runs again from the top, takes all earlier results from the
// journal, and stops at the first result that is missing. So a run that waits takes no memory, and the function must be
// deterministic: it takes the time and random numbers from its [Run], uses [Go] instead of goroutines, ranges over no
// map, and does everything else in steps.
//
// docs/workflows/README.md is the manual.
package workflow
