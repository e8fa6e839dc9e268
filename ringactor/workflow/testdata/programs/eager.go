package main

import (
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func init() {
	dialects["eager"] = dialect{operations, requests, []workflow.Option{workflow.EagerSignals()}, workflow.Future[string].MarkHandled}
}
