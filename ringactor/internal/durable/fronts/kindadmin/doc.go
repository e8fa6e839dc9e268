// Package kindadmin implements the admin operations on a durable kind, such as listing, exporting and purging, across its
// partitions. Its results marshal to the JSON of the admin API, and its errors come from package partition.
//
// It leaves the decoding of states and pending messages to the partitions' leaders, so it works without the app's types.
package kindadmin
