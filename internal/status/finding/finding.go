package finding

import (
	"iter"
	"slices"
	"time"
)

// Type describes what all findings with one cause have in common.
type Type struct {
	Cause    string
	ExitCode int // of "status", if this is the most urgent finding
	Impact   Impact
	// Shared says that the finding is about the whole cluster. It is shown once, however many nodes report it.
	Shared  bool
	Summary string // in lower case, and short enough for a line of help
	Detail  string // sentences that the manual adds to the summary, or ""
	Link    string // the part of the manual that explains it, relative to docs/
	List    *List  // nil if no list of a kind shows it
	Alert   *Alert // nil if it needs none, or if an alert on another metric covers it
}

// Impact says what a finding means for the verdict, and for the order of findings.
type Impact int

const (
	// Degraded means that requests succeed, but an operator has something to do.
	Degraded Impact = iota
	// Unavailable means that requests to the node, or all writes, fail.
	Unavailable
	// Advisory is like Degraded, but comes last whatever its exit code is. A script that tolerates
	// different versions during an upgrade must still see that redundancy is missing.
	Advisory
)

// List is a list on the console's page of a kind.
type List struct {
	Title       string
	View, Place string // the parameters of the page's address
}

// Alert is the Prometheus alert for a finding.
type Alert struct {
	Name        string        // also the heading of its runbook
	For         time.Duration // how long the finding must last, in whole minutes
	Window      time.Duration // for a finding that comes and goes: how long it still counts after it has gone
	Critical    bool
	Description string
}

// Severity returns the value of the alert's label.
func (a *Alert) Severity() string {
	if a.Critical {
		return "critical"
	}
	return "warning"
}

const (
	// undeclaredExitCode is for causes that only a newer node or an app knows.
	undeclaredExitCode = 1
	// maxExitCode is the last exit code that has no meaning of its own in a shell.
	maxExitCode = 125
)

var declared []*Type

func declare(t Type) *Type {
	declared = append(declared, &t)
	return &t
}

// All returns the declared types in the order of their exit codes.
func All() iter.Seq[*Type] { return slices.Values(declared) }

// Of returns the type with a cause. A cause that isn't declared gets exit code 1 and no texts.
func Of[Cause ~string](cause Cause) *Type {
	for _, t := range declared {
		if t.Cause == string(cause) {
			return t
		}
	}
	return &Type{Cause: string(cause), ExitCode: undeclaredExitCode}
}

// Rank orders findings by urgency. The lowest rank is the most urgent.
func (t *Type) Rank() int {
	if t.Impact == Advisory || t.ExitCode == undeclaredExitCode {
		return maxExitCode + t.ExitCode
	}
	return t.ExitCode
}
