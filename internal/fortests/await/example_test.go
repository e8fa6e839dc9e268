package await_test

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func Example() {
	var t *testing.T // that of the test
	answers := make(chan string)
	go func() { answers <- "done" }()
	fmt.Println(await.Value(t, answers))
	// Output: done
}
