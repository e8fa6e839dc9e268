package client

import "github.com/hupe1980/rivven-cluster/node/internal/api/operation"

func (operations) GetBackup() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/backup",
		Needs:   operation.Admin,
		Slow:    true,
		Summary: "A backup of every Raft group of the cluster, including all writes acknowledged before the request.",
		Description: "The node collects the groups from the nodes that have them. If groups can't be read, the error names them. The " +
			"stream is checksummed and has an end: one that was cut off is refused by rivven-node backup inspect and restore. If the cluster " +
			"has backup.encrypt_to, the stream is encrypted for those keys with age.",
		Parameters: []parameter{
			{Name: "partial", Type: operation.Flag, Description: "Leave out the groups that can't be read."},
			{Name: "without_logs", Type: operation.Flag, Description: "Leave out the events of all topics."},
			{Name: "without_archive", Type: operation.Flag, Description: "Leave out the events that are only in the archive."},
			{Name: "unencrypted", Type: operation.Flag, Description: "Send plain text although the cluster has backup.encrypt_to."},
			{
				Name: "progress", Type: operation.Flag,
				Description: "While the groups take their snapshots, send an interim response 102 every second, with the header Rivven-Snapshots: " +
					"READY/ALL. Report an error during the transfer as JSON in the trailer Rivven-Error.",
			},
		},
		Download: operation.Bytes,
		Answer:   "The backup. If an error occurs while it is sent, the connection is closed early, unless progress is set.",
		Errors:   []int{504},
	})
	return op
}

func (operations) GetBackupKeys() (op operation.Of[none, *BackupKeys]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/backup/keys",
		Needs:   operation.Admin,
		Summary: "The public keys for which backups are encrypted.",
		Answer:  "Whether the cluster encrypts, and this node's keys.",
		Errors:  []int{504},
	})
	return op
}

func (operations) RenewBackup() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/backup/renew",
		Needs:   operation.Admin,
		Summary: "Write a restore point that depends on no earlier one, and check the kept points.",
		Parameters: []parameter{
			{Name: "unencrypted", Type: operation.Flag, Description: "Stop encrypting if most nodes have no backup.encrypt_to."},
		},
		Answer: "The cluster has noted the request.",
		Errors: []int{409, 504},
	})
	return op
}

func (operations) AcceptBackupLosses() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/backup/accept",
		Needs:   operation.Admin,
		Summary: "End the finding about the restore points that are known to be broken.",
		Answer:  "The finding ends within a few seconds.",
		Errors:  []int{409, 504},
	})
	return op
}

func (operations) ExpireBackup() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:    "POST /v1/backup/expire",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Delete the last restore point with complete logs, which has outlived backup.keep.",
		Answer:   "The cluster has noted the request, and deletes the point after it has written the next.",
		Errors:   []int{409, 504},
	})
	return op
}

func (operations) PlanRepair() (op operation.Of[none, *Repair]) {
	op.Spec = declare(spec{
		Route:        "POST /v1/repair/plan",
		Needs:        operation.Admin,
		Slow:         true,
		Summary:      "What a repair would do now. Nothing changes.",
		Parameters:   []parameter{lostParam, emptyParam, otherClusterParam, copyGroupParam, copyNodeParam},
		Upload:       operation.Bytes,
		OptionalBody: true,
		Body:         "A backup.",
		Answer:       "The plan.",
		Errors:       []int{409},
	})
	return op
}

func (operations) ApplyRepair() (op operation.Of[none, *Repair]) {
	op.Spec = declare(spec{
		Route:    "POST /v1/repair",
		Needs:    operation.Admin,
		Destroys: true,
		Slow:     true,
		Summary:  "Give the partitions that have lost their quorum new groups. Acknowledged writes may be lost.",
		Parameters: []parameter{
			lostParam, emptyParam, otherClusterParam, copyGroupParam, copyNodeParam,
			{Name: "confirm_stopped", Type: operation.Flag, Required: true, Description: "The lost nodes are stopped."},
		},
		Upload:       operation.Bytes,
		OptionalBody: true,
		Body:         "A backup.",
		Answer:       "The result. Partitions with a problem are not repaired.",
		Errors:       []int{409, 504},
	})
	return op
}

func (operations) AcceptRepairs() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/repair/accept",
		Needs:   operation.Admin,
		Summary: "End the finding that earlier repairs may have torn transactions.",
		Answer:  "The finding ends within a few seconds.",
		Errors:  []int{504},
	})
	return op
}

func (operations) DeleteSetAside() (op operation.Of[none, *Repair]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/repair/set-aside",
		Needs:      operation.Admin,
		Destroys:   true,
		Slow:       true,
		Summary:    "Delete the copies that repairs have set aside.",
		Parameters: []parameter{lostParam},
		Answer:     "The copies that the nodes delete.",
		Errors:     []int{409, 504},
	})
	return op
}

func (operations) GetWipe() (op operation.Of[none, *WipeStatus]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/wipe",
		Needs:   operation.ReadOnly,
		Summary: "Whether erased data may still be in files, and what its wipe waits for.",
		Answer:  "The status.",
		Errors:  []int{504},
	})
	return op
}

func (operations) BeginWipe() (op operation.Of[none, *WipeStatus]) {
	op.Spec = declare(spec{
		Route:    "POST /v1/wipe",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Remove erased data from the files of all nodes now.",
		Answer:   "The wipe has begun. It is over once the field finished of GET /v1/wipe reaches the field begun of this answer.",
		Errors:   []int{504},
	})
	return op
}
