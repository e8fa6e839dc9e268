package runner

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestAnotherBuildTakesTurns(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the other build is a shell script")
	}
	other := filepath.Join(t.TempDir(), "other")
	if err := os.WriteFile(other, []byte("#!/bin/sh\necho other $3\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	var heard []string
	measure := func(ctx context.Context, r Round) (Sample, error) {
		p, err := Start(ctx, r, r.System)
		if err != nil {
			return Sample{}, err
		}
		line, err := p.Line()
		heard = append(heard, line)
		return Sample{Value: 1}, errors.Join(err, p.Close())
	}
	suite := Suite{Name: "echo", Systems: []System{{Name: "ours"}}, Cases: []Case{{Name: "x", Measure: Each(measure, "ours")}}}
	if code := Main(t.Context(), []Suite{suite}, []string{"echo", "--before", other}, io.Discard, t.Output()); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	if got, want := strings.Join(heard, ",")+",", strings.Repeat("started with ours,other ours,", roundsMin); got != want {
		t.Errorf("heard %s, want %s", got, want)
	}

	heard = nil
	variants := Suite{Name: "echo", Systems: []System{{Name: "ours"}, {Name: "ours-large"}}, Cases: []Case{{Name: "x", Measure: Each(measure, "ours", "ours-large")}}}
	code := Main(t.Context(), []Suite{variants}, []string{"echo", "--before", other, "--system", "ours-large,before"}, io.Discard, t.Output())
	if got, want := strings.Join(heard, ",")+",", strings.Repeat("other ours-large,started with ours-large,", roundsMin); code != 0 || got != want {
		t.Errorf("with a variant, the exit code is %d, and we heard %s, want %s", code, got, want)
	}

	inPlace := func(context.Context, Round) (Sample, error) { return Sample{Value: 1}, nil }
	suite.Cases = append(suite.Cases, Case{Name: "y", Measure: Each(inPlace, "ours")})
	var said strings.Builder
	if code := Main(t.Context(), []Suite{suite}, []string{"echo", "--before", other}, &said, &said); code == 0 || !strings.Contains(said.String(), "uses no process") {
		t.Errorf("a later case without processes ends with the code %d and says %s", code, &said)
	}
}
