// Package distance makes one machine behave like several that are far apart and have network disks.
//
// It knows nothing about the programs that it slows down. In a network namespace, a route sends every packet
// for 127.0.0.1 into a TUN device, and a seccomp filter stops every thread that calls fsync or fdatasync.
// One relay lets both go on when their time has come.
package distance

import (
	"fmt"
	"net"
	"time"
)

// Distance is what the relay adds to the machine's own times. The zero value means plain loopback.
type Distance struct {
	Name      string
	RoundTrip time.Duration
	Sync      time.Duration // zero leaves the disk as it is
}

// The distances at which users run.
var (
	Zones   = Distance{Name: "zones", RoundTrip: 1500 * time.Microsecond, Sync: 4 * time.Millisecond}
	Cities  = Distance{Name: "cities", RoundTrip: 30 * time.Millisecond, Sync: 4 * time.Millisecond}
	Regions = Distance{Name: "regions", RoundTrip: 60 * time.Millisecond, Sync: 4 * time.Millisecond}
)

// Parse returns the distance with a name.
func Parse(name string) (Distance, error) {
	for _, d := range []Distance{Zones, Cities, Regions} {
		if d.Name == name {
			return d, nil
		}
	}
	return Distance{}, fmt.Errorf("want %s, %s or %s", Zones.Name, Cities.Name, Regions.Name)
}

// IsFar reports whether packets are delayed.
func (d Distance) IsFar() bool { return d.RoundTrip > 0 }

// Describe says what is delayed, for the head of a report.
func (d Distance) Describe() string {
	links := fmt.Sprintf("%s: a round trip of UDP or TCP takes %v longer, with an MTU of %d; ", d.Name, d.RoundTrip, mtu)
	if d.Sync == 0 {
		return links + "syncs are not delayed"
	}
	return links + fmt.Sprintf("fsync and fdatasync take %v longer, and files can't be opened with O_DSYNC", d.Sync)
}

const (
	// mtu is Ethernet's. With loopback's 64 KiB, TCP would start with a far larger window than QUIC.
	mtu     = 1500
	farHost = "127.0.0.1"
	// NearHost is reached without delay. It is for the parts of a system that users run side by side.
	NearHost = "127.0.0.2"
)

// Near returns the address with the same port on [NearHost].
func Near(address string) string {
	_, port, _ := net.SplitHostPort(address) // without a port, nobody can connect to the result either
	return net.JoinHostPort(NearHost, port)
}
