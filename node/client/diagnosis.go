package client

import "github.com/hupe1980/rivven-cluster/internal/status/finding"

// Diagnosis says whether a cluster works, and what to do about each problem.
type Diagnosis struct {
	Verdict  Verdict   `json:"verdict"`
	Findings []Finding `json:"findings"` // the most urgent first; empty if the cluster is healthy
}

// Verdict summarises a Diagnosis.
type Verdict string

// The verdicts.
const (
	VerdictHealthy     Verdict = "healthy"
	VerdictDegraded    Verdict = "degraded"    // requests succeed, but an operator has something to do
	VerdictUnavailable Verdict = "unavailable" // requests to the node, or all writes, fail
)

// Finding is one problem, with its cause and its remedy.
type Finding struct {
	Cause    Cause    `json:"cause"`
	Nodes    []uint64 `json:"nodes,omitempty" openapi:"[]NodeID"` // ids of the affected nodes
	Kinds    []string `json:"kinds,omitempty"`                    // names of the affected kinds
	Topics   []string `json:"topics,omitempty"`                   // names of the affected tracked topics
	Message  string   `json:"message"`                            // what is wrong, with the values
	NextStep string   `json:"next_step"`                          // what the operator can do
}

// Cause identifies a kind of problem. Causes are stable.
type Cause string

// Causes lists all causes in the order of their exit codes. New ones are appended.
var Causes = declaredCauses()

func declaredCauses() (causes []Cause) {
	for t := range finding.All() {
		causes = append(causes, Cause(t.Cause))
	}
	return causes
}

// ExitCode returns the exit code with which "rivven-node status" ends if this is the most urgent cause.
func (c Cause) ExitCode() int { return finding.Of(c).ExitCode }
