// Package prefetch reads records from the disk in parallel, before an actor needs them.
//
// The actors that use a state read its records one at a time, and would wait for the disk at each. So
// they let a [Pool] make the same reads first. These only fill the caches: the actor reads the record
// again, and nothing depends on what the pool has found.
package prefetch
