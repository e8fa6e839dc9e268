package main

import (
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// Since feature level 4 there is a workflow. Its result says how often its first step was taken before it got its signal.
var (
	sheets = ringactor.Define[int64]("sheet")
	mark   = ringactor.Handle(sheets, "Mark", func(_ *ringactor.Turn, marks *int64, more int64) (int64, error) {
		*marks += more
		return *marks, nil
	})
	approval = workflow.DefineSignal[struct{}]("Approve")
	errand   = workflow.Define("errand", func(w *workflow.Run, _ struct{}) (int64, error) {
		sort, _, _ := strings.Cut(w.ID(), ".")
		if run := composed[sort]; run != nil {
			return run(w)
		}
		if _, err := workflow.Call(w, mark, w.ID(), 1).Get(); err != nil {
			return 0, err
		}
		if _, err := approval.Receive(w, never); err != nil {
			return 0, err
		}
		return workflow.Call(w, mark, w.ID(), 0).Get()
	}, workflow.Signals(approval), workflow.Updates(review), workflow.Queries(reviewing), workflow.Retention(never))
)

func init() { kinds = append(kinds, sheets.Kind, errand.Kind) }
