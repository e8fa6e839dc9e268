package protocol

import "github.com/hupe1980/rivven-cluster/actors/partition"

// ReasonSettled tells a router that a request was refused as busy after the leader had looked for
// the answer to an earlier attempt. So no attempt has had an effect. Callers don't see this reason.
const ReasonSettled = "settled"

// Settled prepares a turn's reply for the router: a busy failure without a reason gets [ReasonSettled]. Other replies
// are returned unchanged.
func Settled(reply *Reply) *Reply {
	f := reply.GetFailed()
	if f.GetCode() != partition.CodeBusy || f.GetReason() != "" {
		return reply
	}
	return &Reply{Number: reply.GetNumber(), Failed: NewFailed(f.GetCode(), ReasonSettled, f.GetMessage())}
}
