package node

import "github.com/hupe1980/rivven-cluster/node/internal/repair"

// Repair asks a node's root actor for what "rivven-node repair apply" does. It is for nodes without
// an admin API, such as those of the test kit. Its field Lost has the ids of the stopped nodes whose
// data is gone. Backup is an optional io.Reader that must not block, and OtherCluster and Empty are
// the flags of the command. The answer is a [*Repaired].
type Repair = repair.FromReplicas

// Repaired answers [Repair]. Its field Repaired counts the partitions that got a new group, and Err
// is nil if all partitions have a quorum now.
type Repaired = repair.Result
