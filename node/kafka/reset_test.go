package kafka

import (
	"errors"
	"net"
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/membership"
)

// franz-go takes an orderly end before the first answer for a wrong setting, and fails its records. It retries after a reset.
func TestNodeThatIsCutOffResetsConnections(t *testing.T) {
	s := serverWithoutNode(nil)
	s.brokers.Observe(&membership.Isolated{Isolated: true})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	theirs, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	ours, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s.wire.Admit(ours, 0)
	_, err = theirs.Read(make([]byte, 1))
	if _, isReset := errors.AsType[*os.SyscallError](err); !isReset {
		t.Errorf("the client reads %v, want a reset", err)
	}
}
