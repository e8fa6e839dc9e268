package changelog

import "testing"

func TestOnlyTheStepsOfTheNextReleaseCount(t *testing.T) {
	steps := UpgradeSteps("# Changelog\n## Unreleased\n### New\n`a.New`\n### Upgrade from 2\n#### In Go\n" +
		"Delete `a.Type.Field`, `a.F()` and `run --dry-run`, but not a.Prose.\n## 2\n### Upgrade from 1\n`a.Old`\n")
	for name, want := range map[string]bool{
		"a.Type.Field": true, "Type.Field": true, ".Field": true, "a.F": true, "--dry-run": true,
		"ype.Field": false, "a.Type.Fiel": false, "--dry": false, "a.Prose": false, "a.New": false, "a.Old": false,
	} {
		if got := steps.Mention(name); got != want {
			t.Errorf("a step mentions %s: %t, want %t", name, got, want)
		}
	}
}
