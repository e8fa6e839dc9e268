// Package worlds tests the product in simulated clusters whose sizes, workloads and faults are drawn from a seed.
// It contains only tests, and the plans of the seeds that once failed. Apps use package testkit instead.
package worlds
