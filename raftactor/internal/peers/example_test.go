package peers_test

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/peers"
)

func ExampleLag() {
	var lag peers.Lag
	lag.Note(1, 0)
	lag.Note(11, time.Second)
	fmt.Println(lag.Of(10, 20, 3*time.Second)) // entry 11 was appended 2 s ago
	// Output: 2s
}
