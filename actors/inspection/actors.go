package inspection

// ActorStats has the figures of a kind of ordinary actors.
type ActorStats struct {
	Partitions []ActorPartition `json:"partitions"`
	Unanswered []uint32         `json:"unanswered" openapi:"Unanswered"` // partitions that are missing
}

// ActorPartition has the figures of one partition of ordinary actors.
type ActorPartition struct {
	Partition uint32 `json:"partition"`
	Node      uint64 `json:"node"` // that runs its actors
	Keys      uint64 `json:"keys"` // that have an actor or waiting messages
	// MessagesPerSecond is about the last 30 to 65 seconds.
	MessagesPerSecond float64 `json:"messages_per_second"`
	Waiting           uint64  `json:"waiting"`         // messages in all mailboxes
	LongestMailbox    uint64  `json:"longest_mailbox"` // messages in one of them
	// Restarts counts the actors that were started again after a failure, since the partition came to this node.
	Restarts uint64 `json:"restarts"`
	// DeadLetters counts the sends and requests that the node has refused or dropped in that time.
	DeadLetters uint64 `json:"dead_letters"`
	// Moves says how often the partition has changed its node, since the kind was created or resized.
	Moves uint64 `json:"moves"`
}

// ActiveKeys is a page of the keys that have an ordinary actor or waiting messages, in the order of their bytes.
type ActiveKeys struct {
	Keys []ActiveKey `json:"keys"`
	More bool        `json:"more"`
}

// ActiveKey describes an ordinary actor. That of a singleton or of a partition is listed by the partition's key.
type ActiveKey struct {
	Key       string `json:"key"`
	Partition uint32 `json:"partition"`
	Node      uint64 `json:"node"`
	Runs      bool   `json:"runs"`    // false while its messages wait for an actor
	AgeMs     int64  `json:"age_ms"`  // since the actor has started
	IdleMs    int64  `json:"idle_ms"` // since its last message or answer
	Waiting   uint64 `json:"waiting"` // messages in its mailbox
}
