package priority_test

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

type deadline struct {
	priority.Slot
	at time.Duration
}

func (d *deadline) Before(other *deadline) bool { return d.at < other.at }

func ExampleQueue() {
	var deadlines priority.Queue[*deadline]
	answered := &deadline{at: time.Second}
	deadlines.Push(&deadline{at: time.Minute})
	deadlines.Push(answered)
	deadlines.Remove(answered)
	fmt.Println(deadlines.First().at, deadlines.Contains(answered))
	// Output: 1m0s false
}
