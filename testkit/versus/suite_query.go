package main

import "github.com/hupe1980/rivven-cluster/testkit/versus/querysuite"

func init() { suites = append(suites, querysuite.Suite()) }
