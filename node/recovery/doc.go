// Package recovery backs up and restores a cluster, and recovers one that has lost the majority of its nodes.
// Everything works offline on files and streams, except [Writer], which a running node's admin API uses. The command
// rivven-node calls this package for its commands backup, restore and recover. Apps need this package only for backup
// tools of their own.
//
//	backup    the snapshots of all groups ─▶ Writer ─▶ checksummed stream ─▶ Inspect
//	restore   stream ─▶ Restore ─▶ data directory of the first node of a new cluster
//	          restore point ─▶ RestorePoint ─▶ the same
//	export    data directory of a surviving node ─▶ Export ─▶ file with its snapshots and logs
//	recover   data directory of another one, and these files ─▶ MakePlanWith ─▶ Plan.Apply ─▶ the same directory as the first node of a new cluster
//	reset     data directory of another node ─▶ Reset ─▶ no state: the node joins the new cluster
//	skip      data directory ─▶ Skip ─▶ the same directory without one command that makes every replica halt
//
// Guarantees:
//
//   - A truncated or changed backup is refused, and none of it is used. So is an export.
//   - Inspect, Restore and plans name the partitions that the metadata have and the data lack ([Gaps]).
//   - Restore and Plan.Apply create a new directory id, a new cluster id and groups with a single voter. Nodes of the old cluster and
//     the new one refuse each other, so the old cluster can't continue beside the new one under the same id.
//   - The state in a data directory is replaced as a whole. The new state is completed in a staging directory first. If the replacement is
//     interrupted, no node starts on the directory until the command has been run again ([CheckInterrupted]).
//   - Old data is never deleted: recover and reset move it to an archive, and restore refuses a directory that contains a state.
package recovery
