// Package autoscale decides from the sizes and loads of durable partitions which of them split, which
// replicas should lead, and which trade places. It is pure, and uses only integers.
//
// Package placement spreads the replicas by their number. Nothing here changes those numbers, so the
// two never undo each other. Each step must gain a margin, so noise moves nothing back and forth.
package autoscale
