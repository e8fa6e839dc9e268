// Package finding declares every type of finding that the status can report.
//
// The verdict, the order of findings, the exit code and help of "status", the labels of the metric and the
// console's links read these declarations. The constants of package client, the values in openapi.yaml, the
// alerts and the table in docs/health.md are generated from them:
//
//	go test ./internal/status/finding -update
//
// To raise a finding, pass its Cause to actors.ReportProblem.
package finding
