package client

import (
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func (operations) GetStatus() (op operation.Of[none, *Status]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/status",
		Needs:   operation.ReadOnly,
		Summary: "The cluster as this node sees it. It asks the other nodes for their Raft status, for at most a second.",
		Parameters: []parameter{
			{
				Name: "summary", Type: operation.Flag,
				Description: "Count the partitions of topics in topic_summary instead of listing them. topic_health then has only the " +
					"20 partitions in the worst states, and a finding or a note names at most 20 topics.",
			},
			{Name: "limit", Type: operation.Number, Description: "With summary: the most topics in topic_summary. Default 20."},
			{Name: "topic", Schema: "TopicName", NotEmpty: true, Description: "With summary: topics and topic_health describe this topic in full, and no other."},
		},
		Answer: "The status.",
		Errors: []int{504},
	})
	return op
}

func (operations) WatchEvents() (op operation.Of[none, *Event]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/events",
		Needs:   operation.ReadOnly,
		Slow:    true,
		Summary: "What this node has seen happen in the cluster, as server-sent events.",
		Description: "The data of each frame is an Event. The node keeps the last 4,096 events. A client that continues an earlier stream " +
			"gives the id of the last event that it has, in the header Last-Event-ID (as browsers do) or in the parameter " +
			"after. If events may be missing, and at the beginning of a new stream, the first event has the type reset: then " +
			"read the state that you need again, for example from /v1/status. If the node stops, the stream ends; the ids are " +
			"understood by the other nodes as well. A frame without data is sent every 15 seconds. A node has at most 64 open " +
			"streams. If the node can't confirm for ten seconds that it is up to date, the stream ends with a frame named end, " +
			"whose comment has the reason: continue on another node.",
		Parameters: []parameter{
			lastEventIDParam,
			{Name: "after", Description: "The id of an event."},
			{
				Name: "tail", Type: operation.Number, Limits: "default=0",
				Description: "Without after: the number of earlier events to begin with.",
			},
			followParam,
		},
		Download: operation.Events,
		Answer:   "The events.",
	})
	return op
}

func (operations) ListMembers() (op operation.Of[none, *Members]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/members",
		Needs:   operation.ReadOnly,
		Summary: "The membership as this node sees it.",
		Answer:  "The members, by id.",
	})
	return op
}

func (operations) RemoveMember() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/members/{node}",
		Needs:      operation.Admin,
		Destroys:   true,
		Summary:    "Remove a node that has stopped and has no replicas. If it starts again, it joins again.",
		Parameters: []parameter{nodeParam},
		Answer:     "The node is removed.",
		Errors:     []int{404, 409, 504},
	})
	return op
}

func (operations) CanStop() (op operation.Of[none, *StopCheck]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/members/{node}/can-stop",
		Needs:      operation.ReadOnly,
		Summary:    "Whether every group keeps its quorum if the node stops now.",
		Parameters: []parameter{nodeParam},
		Answer:     `The answer. Only "safe" permits a stop.`,
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) GetDrain() (op operation.Of[none, *DrainStatus]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/members/{node}/drain",
		Needs:      operation.ReadOnly,
		Summary:    "The progress of a drain.",
		Parameters: []parameter{nodeParam},
		Answer:     "What the node still has.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) Drain() (op operation.Of[none, *DrainStatus]) {
	op.Spec = declare(spec{
		Route:      "PUT /v1/members/{node}/drain",
		Needs:      operation.Admin,
		Summary:    "Move the replicas and leaderships of a node to other nodes, and give it no new ones.",
		Parameters: []parameter{nodeParam},
		Answer:     "What the node still has.",
		Errors:     []int{404, 409, 504},
	})
	return op
}

func (operations) Undrain() (op operation.Of[none, *DrainStatus]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/members/{node}/drain",
		Needs:      operation.Admin,
		Summary:    "End a drain. The node gets replicas again.",
		Parameters: []parameter{nodeParam},
		Answer:     "What the node still has.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) ListPrograms() (op operation.Of[none, *schema.Programs]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/programs",
		Needs:   operation.ReadOnly,
		Summary: `The types of the kinds in each program that the nodes run. "deploy check" compares them with its own.`,
		Answer:  "Up to eight programs, beginning with the one that has run the longest.",
	})
	return op
}

func (operations) GetKeyOwner() (op operation.Of[none, *Member]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/ring/owner",
		Needs:   operation.ReadOnly,
		Summary: "The member that the hash ring of this node assigns a key to.",
		Parameters: []parameter{
			{Name: "key", Required: true, Limits: "maxLength=1024", Description: "Any text."},
		},
		Answer: "The member.",
	})
	return op
}

func (operations) ListBlocked() (op operation.Of[none, *Blocked]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/blocked",
		Needs:   operation.ReadOnly,
		Summary: "List the nodes whose certificates all members refuse.",
		Answer:  "The nodes, by id.",
		Errors:  []int{504},
	})
	return op
}

func (operations) BlockNode() (op operation.Of[none, *BlockedNode]) {
	op.Spec = declare(spec{
		Route:    "PUT /v1/blocked/{node}",
		Needs:    operation.Admin,
		Destroys: true,
		Summary: "Remove a node from the metadata's Raft group, and make all members refuse its certificate. Send the request to " +
			"another node than the one to block.",
		Parameters: []parameter{
			nodeParam,
			{Name: "reason", Limits: "maxLength=255"},
		},
		Answer: "The node is blocked. All members refuse it within a few seconds.",
		Errors: []int{504},
	})
	return op
}

func (operations) UnblockNode() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/blocked/{node}",
		Needs:      operation.Admin,
		Summary:    "Let a blocked node join again.",
		Parameters: []parameter{nodeParam},
		Answer:     "The node may join again.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) PauseBalance() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:   "PUT /v1/balance/pause",
		Needs:   operation.Admin,
		Summary: "Start no moves of replicas that only improve their spread. Repairs, drains and changes of leaders go on.",
		Answer:  "The moves for balance are paused.",
		Errors:  []int{504},
	})
	return op
}

func (operations) ResumeBalance() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:   "DELETE /v1/balance/pause",
		Needs:   operation.Admin,
		Summary: "End a pause of the moves for balance.",
		Answer:  "The moves for balance are not paused.",
		Errors:  []int{504},
	})
	return op
}

func (operations) GetPlan() (op operation.Of[none, *Plan]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/plan",
		Needs:   operation.ReadOnly,
		Summary: "Show the moves of replicas that the cluster would make now, without making them.",
		Parameters: []parameter{
			{
				Name: "drain", Type: operation.Number, List: true, Limits: "minimum=1",
				Description: "The id of a node: plan as if it were draining. May be repeated.",
			},
		},
		Answer: "The plan.",
		Errors: []int{404, 504},
	})
	return op
}

func (operations) Explain() (op operation.Of[none, *Explanation]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/explain/{name}",
		Needs:   operation.ReadOnly,
		Summary: "Why the replicas of a kind or a topic are where they are, and which will move next.",
		Parameters: []parameter{
			topicParam,
			{Name: "topic", Type: operation.Flag, Description: "Explain the topic, even if a kind has the same name."},
		},
		Answer: "The explanation.",
		Errors: []int{404, 504},
	})
	return op
}

func (operations) ListGroups() (op operation.Of[none, *RaftNode]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/raft",
		Needs:   operation.ReadOnly,
		Summary: "The Raft groups of this node, and the state of its log store.",
		Answer:  "The groups and the log store.",
	})
	return op
}

func (operations) GetGroup() (op operation.Of[none, *RaftGroup]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/raft/{group}",
		Needs:      operation.ReadOnly,
		Summary:    "The replicas of a Raft group. All members are asked, for at most a second.",
		Parameters: []parameter{groupParam},
		Answer:     "The replicas that answered. For the others, what the leader knows.",
		Errors:     []int{404},
	})
	return op
}

func (operations) TransferLeadership() (op operation.Of[none, *RaftTransferred]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/raft/{group}/transfer",
		Needs:   operation.Admin,
		Summary: "Transfer the group's leadership to another voter. No write is lost.",
		Parameters: []parameter{
			groupParam,
			{
				Name: "to", Type: operation.Number, NotEmpty: true,
				Description: "The node. By default the leader chooses the voter with the most complete log.",
			},
		},
		Answer: "The new leader.",
		Errors: []int{404, 504},
	})
	return op
}

func (operations) ChangeGroupMember() (op operation.Of[none, *RaftMembers]) {
	op.Spec = declare(spec{
		Route:    "POST /v1/raft/{group}/members",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Add, promote, demote or remove a node's replica. If the autopilot runs, it may change the membership again.",
		Parameters: []parameter{
			groupParam,
			{Name: "change", Required: true, Limits: "enum=add-learner,enum=promote,enum=demote,enum=remove"},
			{Name: "node", Type: operation.Number, Required: true},
			{Name: "replica", NotEmpty: true, Description: "The replica id. Required only if the node has several replicas in the group."},
		},
		Answer: "The members after the change.",
		Errors: []int{404, 504},
	})
	return op
}

func (operations) TakeSnapshot() (op operation.Of[none, *RaftSnapshot]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/raft/{group}/snapshot",
		Needs:      operation.Admin,
		Summary:    "Take a snapshot of this node's replica now.",
		Parameters: []parameter{groupParam},
		Answer:     "The index of the snapshot.",
		Errors:     []int{404, 504},
	})
	return op
}
