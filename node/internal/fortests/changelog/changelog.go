// Package changelog reads CHANGELOG.md for the tests that allow a break only if it has an upgrade step.
package changelog

import (
	"regexp"
	"strings"
)

// Steps is the code that the upgrade steps of the next release quote.
type Steps []string

// UpgradeSteps reads the section "Upgrade from" below the heading "Unreleased".
func UpgradeSteps(changelog string) Steps {
	_, unreleased, _ := strings.Cut(changelog, "## Unreleased\n")
	unreleased, _, _ = strings.Cut(unreleased, "\n## ")
	_, section, _ := strings.Cut(unreleased, "### Upgrade from")
	section, _, _ = strings.Cut(section, "\n### ")
	return regexp.MustCompile("`[^`]+`").FindAllString(section, -1)
}

// Mention reports whether a step quotes a name, other than as a part of a longer word. So `node.ReadBackup.Logs`
// mentions "ReadBackup.Logs" and ".Logs", but not "Backup.Logs".
func (s Steps) Mention(name string) bool {
	before := `[^\w-]`
	if strings.HasPrefix(name, ".") {
		before = ""
	}
	return regexp.MustCompile(before + regexp.QuoteMeta(name) + `[^\w-]`).MatchString(strings.Join(s, " "))
}
