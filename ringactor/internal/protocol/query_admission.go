package protocol

import "time"

// BeginQuery asks the router of this node whether a query may go to all partitions of a kind. The answer
// is the same message, or a failure. An [EndQuery] must follow in any case.
type BeginQuery struct {
	Kind, Index string
	Timeout     time.Duration
}

// EndQuery tells the router that the query of a [BeginQuery] has got the partitions' first answers, or has given up.
type EndQuery struct {
	Query     *BeginQuery
	Succeeded bool
}
