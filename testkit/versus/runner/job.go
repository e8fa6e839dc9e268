package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
)

// Job encodes what a process has to do as the argument of [Start]. It panics if JSON can't hold the job.
func Job(job any) string {
	text, err := json.Marshal(job)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// Jobs returns a [Suite.Process] that decodes the argument which [Job] has made, and calls do with it.
func Jobs[J any](do func(context.Context, J) error) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("a process has %d arguments: want its job", len(args))
		}
		var job J
		if err := json.Unmarshal([]byte(args[0]), &job); err != nil {
			return fmt.Errorf("the job of a process: %w", err)
		}
		return do(ctx, job)
	}
}

// SampleOf takes the results of [Start]. It returns the sample that the process prints as JSON, and
// waits for the process to end.
func SampleOf(p *Process, failed error) (sample Sample, err error) {
	if failed != nil {
		return sample, failed
	}
	line, err := p.Line()
	if err == nil {
		err = json.Unmarshal([]byte(line), &sample)
	}
	return sample, cmp.Or(err, p.Close())
}
