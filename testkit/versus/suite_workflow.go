package main

import "github.com/hupe1980/rivven-cluster/testkit/versus/routesuite"

func init() { suites = append(suites, routesuite.WorkflowSuite()) }
