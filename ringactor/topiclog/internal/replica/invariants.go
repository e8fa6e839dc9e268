package replica

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// assertJob checks what a job has done to an open log. Reading, mending and scrubbing must leave its bounds alone.
func (r *replica) assertJob(ctx actor.Context, j *job, before logState) {
	after := r.disk.logState
	hasMoved := after.start != before.start || after.end != before.end
	if hasMoved && j.pool != nil && !j.ofRole {
		invariantBroken(ctx, "events go only by a decision", "the log had %v to %v, and has %v to %v", before.start, before.end, after.start, after.end)
	}
}

// assertOffsets checks the order of the log's start, the safe offset, the high watermark and the synced end.
func (r *replica) assertOffsets(ctx actor.Context) {
	start, end := r.disk.start.Offset, r.disk.end.Offset
	if r.safe < start || r.safe > end {
		invariantBroken(ctx, "the safe offset lies in the synced log", "it is %d, and the log has %d to %d", r.safe, start, end)
	}
	if l := r.leading(); l != nil && l.hasHighWatermark && r.safe > l.highWatermark {
		invariantBroken(ctx, "nothing above the high watermark is safe or removed", "it is %d, the start %d, and the safe offset %d", l.highWatermark, start, r.safe)
	}
}

// assertOrder checks the batches that a leader has sent, whether they are new or come from its storage.
func assertOrder(ctx actor.Context, note *logpb.Note) {
	end := note.Order.After.Position()
	for _, b := range note.Order.Batches {
		if storage.Compare(b.End(), end) <= 0 || b.Epoch > note.Epoch {
			invariantBroken(ctx, "the ends of batches rise", "the leader of epoch %d has sent %v after %v", note.Epoch, b.End(), end)
		}
		end = b.End()
	}
}

// assertPatch checks another copy's answer to a question. A batch past the question's end may belong to another history.
func assertPatch(ctx actor.Context, question *logpb.Mend, patch *logpb.Patch) {
	from, to := question.Gap.From.Position(), question.Gap.To.Position()
	for _, b := range patch.Batches {
		if storage.Compare(b.End(), from) <= 0 || storage.Compare(b.End(), to) > 0 {
			invariantBroken(ctx, "mending fetches only what is missing", "a batch ends at %v, and the gap reaches from %v to %v", b.End(), from, to)
		}
	}
}

// assertPage checks a page that is about to be sent to a reader.
func assertPage(ctx actor.Context, page *logpb.Answer) {
	next := page.At.GetOffset()
	for _, b := range page.Batches {
		if b.Offset != next || b.End().Offset > page.End.GetOffset() {
			invariantBroken(ctx, "readers get consecutive, safe events", "offsets %d to %d follow %d, and %d is safe", b.Offset, b.End().Offset, next, page.End.GetOffset())
		}
		next = b.End().Offset
	}
}
