// Package scenarios contains only tests, so apps don't need it. Each test takes a simulated cluster
// through one story, step by step. The tests that draw their clusters and faults at random are in package testkit.
package scenarios
