package main

import "github.com/hupe1980/rivven-cluster/testkit/versus/kafkasuite"

func init() { suites = append(suites, kafkasuite.Suite()) }
