package main

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var edit = workflow.DefineUpdate[string, string]("Edit")

func (p *program) later(name string, pause time.Duration) func(*workflow.Run) (string, error) {
	return func(w *workflow.Run) (string, error) {
		if err := w.Sleep(pause); err != nil {
			return "", err
		}
		return p.do(name).Get()
	}
}

func handleEdits(p *program, _ string) (string, error) {
	style, pause := p.rand.IntN(4), p.pause()
	edit.Handle(p.w, nil, func(w *workflow.Run, name string) (string, error) {
		switch style {
		case 0:
			return p.later(name, pause)(w)
		case 1:
			return workflow.Go(w, p.later(name, pause)).Get()
		case 2:
			return said.Receive(w, 0)
		}
		workflow.Go(w, p.later("stray", pause))
		return name, nil
	})
	return "", nil
}

func init() {
	composed := []operation{
		handleEdits, handleEdits, handleEdits,
		func(p *program, name string) (string, error) {
			return p.keep(workflow.Go(p.w, p.later(name, p.pause())))
		},
		func(p *program, _ string) (string, error) {
			return "", p.w.Await(func() bool { return !p.w.Updating() })
		},
		func(p *program, _ string) (string, error) {
			text, _ := said.Poll(p.w)
			return text, nil
		},
		func(p *program, name string) (string, error) {
			policy := []workflow.StartOption{workflow.Detached(), workflow.CancelWithParent(), workflow.Timeout(time.Minute)}[p.rand.IntN(3)]
			return p.keep(workflow.Start(p.w, p.flow.Using(policy), name, -int(p.pause().Seconds())))
		},
	}
	update := func(_ *ringactor.Harness, run workflow.Handle[string], name string) (string, error) {
		return edit.Send(context.Background(), run, name)
	}
	dialects["composed"] = dialect{operations: append(composed, operations...), requests: append([]request{update}, requests...), options: []workflow.Option{workflow.Updates(edit)}}
}
