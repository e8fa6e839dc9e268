package meters_test

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/meters"
)

func ExampleMeters_Refuse() {
	m := meters.New(actors.NoMetrics, "orders")
	for _, now := range []time.Duration{0, time.Millisecond, time.Minute} {
		fmt.Println("log it:", m.Refuse("shape", now))
	}
	// Output:
	// log it: true
	// log it: false
	// log it: true
}
