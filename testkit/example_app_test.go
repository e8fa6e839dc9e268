package testkit_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The clients repeat a request whose outcome is unknown, but give it no id. The kit finds that a vote counts twice.
func ExampleAppScenario() {
	polls := ringactor.Define[int]("poll")
	vote := ringactor.Handle(polls, "Vote", func(_ *ringactor.Turn, votes *int, more int) (int, error) {
		*votes += more
		return *votes, nil
	})
	scenario := testkit.AppScenario(func(*testkit.World) testkit.App {
		voters := 0
		return testkit.App{
			Kinds: []ringactor.Kind{polls.Kind},
			Client: func(ctx context.Context, c *testkit.Caller) error {
				_, err := vote.Request(ctx, c, "tea", 1)
				for errors.Is(err, ringactor.ErrUnknownOutcome) {
					_, err = vote.Request(ctx, c, "tea", 1)
				}
				if err == nil {
					voters++
				}
				return err
			},
			Check: func(ctx context.Context, c *testkit.Caller) error {
				votes, err := vote.Request(ctx, c, "tea", 0)
				if votes > voters {
					return errors.New("tea has more votes than voters")
				}
				return err
			},
		}
	})
	failure, _ := errors.AsType[*testkit.Failure](testkit.Find(scenario, 3)) // a test calls testkit.Run
	fmt.Println(failure.Message)
	// Output: tea has more votes than voters
}
