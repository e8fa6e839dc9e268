package main

import "github.com/hupe1980/rivven-cluster/ringactor/workflow"

// Since feature level 5, the first word of an errand's id can choose another function.
var (
	composed  = map[string]func(*workflow.Run) (int64, error){}
	review    = workflow.DefineUpdate[struct{}, int64]("Review")
	reviewing = workflow.DefineQuery[struct{}, bool]("Reviewing")
)

func init() { composed["update"], composed["detached"] = reviewUntilApproved, leaveAChild }

// reviewUntilApproved keeps an update open until a branch has got its signal. The update's result says how often its
// first step was taken.
func reviewUntilApproved(w *workflow.Run) (int64, error) {
	waits, approved := false, false
	reviewing.Answer(w, func(struct{}) (bool, error) { return waits && !approved, nil })
	review.Handle(w, nil, func(w *workflow.Run, _ struct{}) (int64, error) {
		if _, err := workflow.Call(w, mark, w.ID(), 1).Get(); err != nil {
			return 0, err
		}
		waits = true
		if err := w.Await(func() bool { return approved }); err != nil {
			return 0, err
		}
		return workflow.Call(w, mark, w.ID(), 0).Get()
	})
	_, err := workflow.Go(w, func(w *workflow.Run) (struct{}, error) { return approval.Receive(w, never) }).Get()
	if err != nil {
		return 0, err
	}
	approved = true
	return 0, w.Await(func() bool { return !w.Updating() })
}

func leaveAChild(w *workflow.Run) (int64, error) {
	workflow.Start(w, errand.Using(workflow.Detached(), workflow.Timeout(never)), "child."+w.ID(), struct{}{})
	return 0, nil
}
