package main

import "github.com/hupe1980/rivven-cluster/testkit/versus/queuesuite"

func init() { suites = append(suites, queuesuite.Suite()) }
