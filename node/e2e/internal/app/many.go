package main

import (
	"fmt"
	"os"
	"strconv"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// APP_NEW_KINDS adds as many counters with the longest names, of which 26 are too many for a node's tags.
func init() {
	count, _ := strconv.Atoi(os.Getenv("APP_NEW_KINDS"))
	for i := range count {
		k := counters.With(ringactor.Partitions(1))
		k.Name = fmt.Sprintf("%064d", i)
		kinds = append(kinds, k)
	}
}
