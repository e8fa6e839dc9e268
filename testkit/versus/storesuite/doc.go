// Package storesuite compares a durable kind that is larger than its cache with a table of
// PostgreSQL. The README of versus describes the cases.
//
// Package deployed runs the systems. The client remembers what it has written, so it can check every
// answer, also those of later rounds.
package storesuite
