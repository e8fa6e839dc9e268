package main

import "github.com/hupe1980/rivven-cluster/testkit/versus/storesuite"

func init() { suites = append(suites, storesuite.Suite()) }
