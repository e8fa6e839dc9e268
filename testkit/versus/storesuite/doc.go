// Package storesuite compares a durable kind that is larger than its cache with a table of
// PostgreSQL. The README of versus describes the cases.
//
// Each system has three servers and a client, each a process of its own. The suite sends the client
// a line for each round, and gets the sample back. The client remembers what it has written, so it
// can check every answer, also those of later rounds.
package storesuite
