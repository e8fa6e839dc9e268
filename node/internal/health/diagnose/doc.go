// Package diagnose turns what a node knows about its cluster into a diagnosis: what is wrong, and what
// the operator can do about it.
//
//	diagnosis := diagnose.Diagnose(facts)
//	for _, f := range diagnosis.Findings {
//		fmt.Println(f.Message, "→", f.NextStep)
//	}
//
// [Diagnose] is a pure function. A node collects the [Facts], and the admin API serves the result at /v1/status and /readyz?verbose. To add a
// check, add its cause to package client, a function here, and an entry in the list of checks.
package diagnose
