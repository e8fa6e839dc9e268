package distance

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	deviceName = "distance"

	probePause    = 10 * time.Millisecond
	probePatience = 5 * time.Second
	maxEvents     = 1 << 20 // of a series, which then forgets the oldest
)

// Meter records the delays that have really occurred.
type Meter struct {
	roundTrips, syncs series
	dropped           int // at the last reading
}

// Reading is what a meter has seen in some period.
type Reading struct {
	// RoundTrips are the times of a datagram and its echo. They include the wait for a processor at both ends.
	RoundTrips []time.Duration
	// Syncs says how long each sync was held, without the time of the real sync.
	Syncs []time.Duration
	// Dropped counts the packets for which the link had no room, since the last reading.
	Dropped int
}

// Take returns the delays that have ended between two times, and forgets all delays. Not safe for concurrent use.
func (m *Meter) Take(from, to time.Time) (Reading, error) {
	dropped, err := droppedPackets()
	if err != nil {
		return Reading{}, err
	}
	r := Reading{RoundTrips: m.roundTrips.take(from, to), Syncs: m.syncs.take(from, to), Dropped: dropped - m.dropped}
	m.dropped = dropped
	return r, nil
}

func droppedPackets() (int, error) {
	const file, sendDrops = "/proc/self/net/dev", 11
	table, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	_, counters, _ := strings.Cut(string(table), deviceName+":")
	if columns := strings.Fields(counters); len(columns) > sendDrops {
		return strconv.Atoi(columns[sendDrops])
	}
	return 0, fmt.Errorf("%s lacks the device %s", file, deviceName)
}

// startProbe measures round trips until the process ends. It fails if the first datagram gets no echo.
func (m *Meter) startProbe() error {
	socket, err := net.ListenPacket("udp", net.JoinHostPort(farHost, "0"))
	if err != nil {
		return err
	}
	if err := m.probe(socket, 0); err != nil {
		return fmt.Errorf("probing the link: %w", err)
	}
	go func() {
		for number := byte(1); ; number++ {
			time.Sleep(probePause)
			_ = m.probe(socket, number) // a loss shows in Reading.Dropped
		}
	}()
	return nil
}

// probe crosses the link twice, because a socket is as far from itself as from any other.
func (m *Meter) probe(socket net.PacketConn, number byte) error {
	began := time.Now()
	if err := socket.SetDeadline(began.Add(probePatience)); err != nil {
		return err
	}
	for range 2 {
		if _, err := socket.WriteTo([]byte{number}, socket.LocalAddr()); err != nil {
			return err
		}
		for got := []byte{^number}; got[0] != number; { // an earlier probe may arrive late
			if _, _, err := socket.ReadFrom(got); err != nil {
				return err
			}
		}
	}
	m.roundTrips.add(began)
	return nil
}

// series collects delays of one sort. It is safe for concurrent use.
type series struct {
	mu     sync.Mutex
	events []event
}

type event struct{ began, ended time.Time }

// add records a delay that ends now.
func (s *series) add(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.events) == maxEvents {
		s.events = s.events[1:]
	}
	s.events = append(s.events, event{began, time.Now()})
}

func (s *series) take(from, to time.Time) (delays []time.Duration) {
	s.mu.Lock()
	events := s.events
	s.events = nil
	s.mu.Unlock()
	for _, e := range events {
		if !e.ended.Before(from) && !e.ended.After(to) {
			delays = append(delays, e.ended.Sub(e.began))
		}
	}
	return delays
}
