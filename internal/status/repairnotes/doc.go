// Package repairnotes records which kinds a repair or a recovery has taken back in time, and what an
// operator has done about that since.
//
// A transaction or a unique value spans partitions, so it can lose a part when one of them goes back
// alone. The notes are reserved keys of the metadata's configuration, and their revisions put them in
// order. The leaders of partitions compare them with their own state, and raise the findings.
package repairnotes
