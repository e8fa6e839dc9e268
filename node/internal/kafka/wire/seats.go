package wire

import (
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

// A node has MaxConnections seats for clients that have signed in. A new connection first stands in the lobby, which
// has the free seats and some room beyond them, because we can't know whose connection it is before it signs in.
//
// Say that a node has 100 seats, of which the team A has 90 and B has 10. A's next connection is reset as soon as it
// signs in. B's next one gets the seat of the connection of A's that has been quiet for longest. So B can grow until
// both have 50, and a third team would then take seats from both.

const (
	// lobbyGrace is the time for TLS and SASL that a connection gets even in a full lobby. Without it, a storm of
	// newcomers would push each other out before any has signed in. Further ones wait in the system's backlog.
	lobbyGrace = 2 * time.Second
	// lobbyPause is the time between two looks at a full lobby.
	lobbyPause = 10 * time.Millisecond
)

// A crowd is a set of connections, grouped by their users or their hosts.
type crowd struct {
	byName map[string]map[*Conn]struct{}
	size   int
}

// place is where a connection is counted. Server.mu guards it.
type place struct {
	crowd *crowd
	name  string
	since time.Duration
}

// move takes a connection out of its crowd, and puts it into another unless that is nil. The caller holds mu.
func (s *Server) move(c *Conn, to *crowd, name string) {
	if from := c.place.crowd; from != nil {
		from.size--
		delete(from.byName[c.place.name], c)
		if len(from.byName[c.place.name]) == 0 {
			delete(from.byName, c.place.name)
		}
	}
	c.place = place{to, name, s.Now()}
	if to == nil {
		return
	}
	if to.byName[name] == nil {
		to.byName[name] = map[*Conn]struct{}{}
	}
	to.byName[name][c] = struct{}{}
	to.size++
}

func (cr *crowd) largestGroup() (largest map[*Conn]struct{}) {
	for _, group := range cr.byName {
		if len(group) > len(largest) {
			largest = group
		}
	}
	return largest
}

// earliest returns the connection with the lowest time.
func earliest(group map[*Conn]struct{}, timeOf func(*Conn) time.Duration) (first *Conn) {
	for c := range group {
		if first == nil || timeOf(c) < timeOf(first) {
			first = c
		}
	}
	return first
}

// makeRoomInLobby reports whether the server can take another connection. If it is full, the host with the most
// connections in the lobby loses its oldest, so that those who have no token can't keep out those who do. The caller
// holds mu.
func (s *Server) makeRoomInLobby() bool {
	if len(s.conns) < s.MaxOpen {
		return true
	}
	oldest := earliest(s.lobby.largestGroup(), func(c *Conn) time.Duration { return c.place.since })
	if s.Now()-oldest.place.since < lobbyGrace {
		return false
	}
	oldest.end(meters.TooManyConnections)
	s.remove(oldest)
	return true
}

// seat is called when a connection has signed in. If all seats are taken, the user with the most gives way. That may
// be the newcomer's own, and the connection then ends.
func (s *Server) seat(c *Conn, user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.place.crowd == nil { // it has been pushed out of the lobby
		return
	}
	s.move(c, &s.seated, user)
	if s.seated.size <= s.MaxConnections {
		return
	}
	largest := s.seated.largestGroup()
	if len(s.seated.byName[user]) == len(largest) {
		s.move(c, &s.lobby, c.host())
		c.end(meters.TooManyConnections)
		return
	}
	quietest := earliest(largest, func(c *Conn) time.Duration { return time.Duration(c.activeAt.Load()) })
	s.move(quietest, &s.lobby, quietest.host())
	quietest.dismiss(meters.TooManyConnections)
}
