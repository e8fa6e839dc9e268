package survey

import "testing"

func TestNoteOnTCPNamesOnlyPeersThatAnswer(t *testing.T) {
	f := newTopicFixture()
	if notes := f.tcpNotes(); len(notes) > 0 {
		t.Errorf("got %+v without a failure", notes)
	}
	f.addNode(1).tcpFailures = []*TCPFailure{{Peer: 2, Reason: "reset"}, {Peer: 3, Reason: "refused\x1b"}}
	f.addNode(2).meta = nil
	const want = "TCP to node 3 doesn't work, so QUIC is used instead; from node 1 to node 3: refused "
	if notes := f.Notes(); len(notes) != 1 || notes[0].Message != want {
		t.Errorf("got %+v, want %q", notes, want)
	}
}
