package finding

import (
	"regexp"
	"slices"
	"testing"
	"time"
)

func TestDeclarations(t *testing.T) {
	const firstExitCode = 10
	cause := regexp.MustCompile(`^[a-z_]{1,20}$`) // the width of its column in the help
	for i, f := range declared {
		if f.ExitCode != firstExitCode+i || f.ExitCode > maxExitCode {
			t.Errorf("%s has the exit code %d, want %d", f.Cause, f.ExitCode, firstExitCode+i)
		}
		if !cause.MatchString(f.Cause) || Of(f.Cause) != f {
			t.Errorf("%q is declared twice, or doesn't match %v", f.Cause, cause)
		}
		if f.Summary == "" || f.Link == "" {
			t.Errorf("%s lacks a summary or a link", f.Cause)
		}
		if a := f.Alert; a != nil && (a.For%time.Minute != 0 || a.Window%time.Minute != 0) {
			t.Errorf("%s has the times %v and %v, want whole minutes", a.Name, a.For, a.Window)
		}
	}
}

func TestRank(t *testing.T) {
	ranks := []int{LostQuorum.Rank(), ProgramsConflict.Rank(), Of("of_a_newer_node").Rank(), CertificateExpires.Rank(), VersionSkew.Rank()}
	if !slices.IsSorted(ranks) || len(slices.Compact(slices.Clone(ranks))) != len(ranks) {
		t.Errorf("the ranks are %v, want them to ascend", ranks)
	}
}
