package kafka

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyChangesThatMayHaveWaitedThroughAPauseAreDropped(t *testing.T) {
	tokens := testTokens(t)
	synctest.Test(t, func(t *testing.T) {
		s, change := serverWithoutNode(tokens), &kmsg.OffsetCommitRequest{Group: "billing"}
		expect := func(what string, socket net.Conn, request kmsg.Request, isServed bool) {
			socket.Write(Frames(request))
			if _, err := ReadAnswer(socket, request); (err == nil) != isServed {
				t.Errorf("%s: the error is %v", what, err)
			}
		}
		// Nothing sweeps this server, so a wait is a pause for it.
		busy, quiet := signedIn(t, s), signedIn(t, s)
		awake, _ := s.pauses.check(s.ctx)
		<-time.After(pauseLimit)
		expect("a change after a short pause", busy, change, true)

		<-time.After(pauseLimit + 1)
		expect("a question after a long pause", busy, &kmsg.ApiVersionsRequest{}, true)
		expect("a change after a long pause", busy, change, false)
		expect("a change on a connection that had waited to be accepted", signedIn(t, s), change, false)
		if awake.Err() == nil || !s.hasRefused(afterPause) {
			t.Error("the changes from before the pause go on, or the refusal isn't counted")
		}

		<-time.After(thawGrace)
		expect("a change on a connection that was quiet", quiet, change, true)
		expect("a change on a new connection", signedIn(t, s), change, true)
	})
}
