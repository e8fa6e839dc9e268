package workflow_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func Example() {
	greet := ringactor.DefineActivity[string, string]("Greet")
	welcome := workflow.Define("welcome", func(w *workflow.Run, name string) (string, error) {
		if err := w.Sleep(24 * time.Hour); err != nil {
			return "", err
		}
		return workflow.Do(w, greet, name).Get()
	})
	h := ringactor.NewHarness(printer{}, welcome.With(greet.Implement(func(_ context.Context, _, name string) (string, error) {
		return "Hello, " + name, nil
	})))

	run, _ := welcome.Start(context.Background(), h, "w-1", "Ann")
	h.Advance(24 * time.Hour)
	fmt.Println(run.Result(context.Background()))
	// Output: Hello, Ann <nil>
}

// printer stands in for the *testing.T of a test.
type printer struct{}

func (printer) Helper()                           {}
func (printer) Errorf(format string, args ...any) { fmt.Printf(format, args...) }
func (printer) Context() context.Context          { return context.Background() }
