// Package querysuite compares the indexes and transactions of a durable kind with those of PostgreSQL. The
// README of versus describes the cases.
//
// Package deployed runs the systems. A workload is one sort of data, with its kind, its table and the
// client that checks every answer. Each case names the workload that it needs.
package querysuite
