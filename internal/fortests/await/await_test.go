package await_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// failing notes how a test fails.
type failing struct {
	testing.TB
	message string
}

func (f *failing) Helper() {}

func (f *failing) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestValueFailsIfNothingComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &failing{TB: t}
		done := make(chan struct{})
		go func() {
			defer close(done)
			await.Value(f, make(chan int))
		}()
		<-done
		if !strings.Contains(f.message, "nothing came") || !strings.Contains(f.message, "await_test.go") {
			t.Fatalf("the failure doesn't show where the test waits: %q", f.message)
		}
	})
}

func TestNextOfAClosedChannel(t *testing.T) {
	closed := make(chan int)
	close(closed)
	if _, ok := await.Next(t, closed); ok {
		t.Fatal("a closed channel has no value")
	}
}
