// Package scenarios contains tests that each take a simulated cluster through one story, step by step. The tests that
// draw their clusters and faults at random are in package testkit.
package scenarios
