package kafka

import (
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
)

// serverForTeams takes the names a, b and c as passwords.
func serverForTeams(t *testing.T) *server {
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("read-only a a\nread-only b b\nread-only c c\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := access.OpenTokens(path, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	return serverWithoutNode(tokens)
}

type fromHost struct {
	net.Conn
	host byte
}

func (f fromHost) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, f.host)} }

func connectFrom(t *testing.T, s *server, host byte) net.Conn {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { theirs.Close() })
	s.wire.Admit(fromHost{ours, host}, 0)
	synctest.Wait()
	return theirs
}

// answers reports whether the connection is open. It takes a moment, so that connections differ in their last use.
func answers(socket net.Conn, request kmsg.Request) bool {
	<-time.After(time.Millisecond)
	socket.Write(kafkatest.Frames(request))
	_, err := kafkatest.ReadAnswer(socket, request)
	synctest.Wait()
	return err == nil
}

func signInAs(socket net.Conn, team string) bool {
	return answers(socket, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + team)})
}

func countOpen(sockets []net.Conn) (open int) {
	for _, socket := range sockets {
		if answers(socket, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}) {
			open++
		}
	}
	return open
}

func TestTheLargestUserGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serverForTeams(t)
		open := func(team string, count int) (sockets []net.Conn) {
			for range count {
				sockets = append(sockets, connectFrom(t, s, 1))
				signInAs(sockets[len(sockets)-1], team)
			}
			return sockets
		}
		a := open("a", 2*testSeats)
		if first, rest := countOpen(a[:testSeats]), countOpen(a[testSeats:]); first != testSeats || rest != 0 {
			t.Fatalf("a single user keeps %d of its first connections, and %d of those beyond the limit", first, rest)
		}
		countOpen(a[:2]) // these two are in use
		b := open("b", 2)
		if busy, quiet := countOpen(a[:2]), countOpen(a[2:4]); countOpen(b) != 2 || busy != 2 || quiet != 0 {
			t.Fatalf("b has %d connections, and a has %d busy and %d quiet ones", countOpen(b), busy, quiet)
		}
		b = append(b, open("b", 2*testSeats)...)
		c := open("c", 2*testSeats)
		for _, sockets := range [][]net.Conn{a, b, c} {
			if count := countOpen(sockets); count != testSeats/3 {
				t.Errorf("one of three greedy users has %d of %d connections", count, testSeats)
			}
		}
	})
}

func TestHostsShareANodeWithoutTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serverWithoutNode(nil)
		var greedy []net.Conn
		for range 2 * testSeats {
			greedy = append(greedy, connectFrom(t, s, 1))
		}
		if other := []net.Conn{connectFrom(t, s, 2)}; countOpen(other) != 1 || countOpen(greedy) != testSeats-1 {
			t.Errorf("the hosts have %d and %d connections", countOpen(greedy), countOpen(other))
		}
	})
}

func TestStrangersMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, most := serverForTeams(t), kafkalink.WithLobby(testSeats)
		slow := connectFrom(t, s, 2)
		for range 3 * most {
			connectFrom(t, s, 1)
		}
		if open := len(s.wire.OpenConns()); open != most || !signInAs(slow, "a") {
			t.Errorf("%d connections are open, or the strangers have pushed out that of another host", open)
		}

		// Behind a balancer all have one host, and only time protects a newcomer.
		newcomer := connectFrom(t, s, 1)
		flooded := make(chan struct{})
		go func() {
			defer close(flooded)
			for range 2 * most {
				ours, theirs := net.Pipe()
				defer theirs.Close()
				s.wire.Admit(fromHost{ours, 1}, 0)
			}
		}()
		<-time.After(1900 * time.Millisecond)
		if !signInAs(newcomer, "b") {
			t.Error("a newcomer had no time to sign in")
		}
		<-flooded
	})
}

func TestConnectionsFollowMemoryAndDescriptors(t *testing.T) {
	const gib, many = 1 << 30, 1 << 20
	for _, c := range []struct {
		setting           int
		memory            uint64
		descriptors, want int
	}{
		{0, gib / 2, many, 2048},
		{0, 4 * gib, many, 16384},
		{0, 256 * gib, many, 65536},
		{0, 0, many, 4096},
		{0, 4 * gib, 3000, 2000},
		{100_000, gib, many, 100_000},
		{100_000, gib, 3000, 2000},
	} {
		if got := kafkalink.MaxConnections(c.setting, c.memory, c.descriptors); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
