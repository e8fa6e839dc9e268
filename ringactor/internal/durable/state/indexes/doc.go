// Package indexes maintains what a durable partition derives from its keys: their entries in the app's indexes, and the
// stamps by which they expire.
//
// The partition's stored [Catalog], and not its leader's program, says which indexes exist. So all leaders keep the
// same promise, whichever program they run: once the pass that fills an index has visited a key, the key has either the
// entries of its present state, or a mark which says that they are missing.
package indexes
