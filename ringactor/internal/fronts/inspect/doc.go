// Package inspect does what operators ask of a durable kind, across its partitions. Its results have the JSON of the
// admin API, and its errors come from package partition.
//
// It never decodes a state or a message: the leaders do, so it works without the app's types.
package inspect
