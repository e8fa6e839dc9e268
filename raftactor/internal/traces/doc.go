// Package traces records where the time of a traced request goes on one replica of a group: until its
// entry is durable, until it is committed, and until it is applied.
//
// The leader calls [Recorder.Propose] and [Recorder.Appended], and names the traced entries in the envelopes of its messages ([Recorder.Envelope]). A follower finds them there
// ([Recorder.Receive]). Both call [Recorder.Reached] when entries have completed a stage, which is when the span is recorded.
package traces
