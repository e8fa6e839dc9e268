// Package finding declares every type of finding that the status can report.
//
// The verdict, the order of findings, the exit code and help of "status", the labels of the metric and the
// console's links read these declarations. The constants of package client, the alerts, the table in
// docs/operate/health.md and the values in openapi.yaml are generated from them:
//
//	go test ./internal/status/finding -update
//	go run -C node/internal/openapigen .
//
// To raise a finding, pass its Cause to actors.ReportProblem.
package finding
