// Package records reads, searches and writes the records of logs for the admin API.
//
// The node keeps nothing between two requests. Each request does a limited amount of work, and returns a cursor with
// what is left of each partition. So a search ends when its caller stops asking, and can go on through any node.
package records
