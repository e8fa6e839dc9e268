package quictransport

import (
	"encoding/binary"
	"errors"
	"net"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/net/ipv4"
)

const (
	udpSegment  = 103      // UDP_SEGMENT of linux/udp.h
	udpGRO      = 104      // UDP_GRO of linux/udp.h, since Linux 5.0
	groBytes    = 64 << 10 // the size limit of merged packets
	groMessages = 4        // read with one system call
	groControl  = 128
	// groBurst is the number of merged packets after which the reader lets their connections run. quic-go drops a packet
	// if 256 are waiting for its connection, and on a long link the sender needs many seconds to recover from that.
	groBurst = 64
)

// groConn reads packets that the kernel has merged (generic receive offload) and returns them one by one. System calls are the main cost
// of QUIC, and this way a burst takes one call instead of many. Only one goroutine may read.
type groConn struct {
	*net.UDPConn
	losses
	batch    *ipv4.PacketConn
	messages []ipv4.Message
	read     []ipv4.Message // the messages of the last read that are not returned yet
	rest     []byte         // the rest of the first message in read
	segment  int            // bytes of a packet in rest
	burst    int            // merged packets since the reader last yielded
	refusals refusals
}

// listenUDP opens a socket. Without support in the kernel it is a plain one.
func listenUDP(address *net.UDPAddr) (net.PacketConn, error) {
	conn, err := net.ListenUDP("udp", address)
	if err != nil {
		return nil, err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if !enableOffload(raw) {
		return conn, nil
	}
	c := &groConn{UDPConn: conn, batch: ipv4.NewPacketConn(conn)}
	for range groMessages {
		c.messages = append(c.messages, ipv4.Message{Buffers: [][]byte{make([]byte, groBytes)}, OOB: make([]byte, groControl)})
	}
	c.refusals.enable(conn)
	return c, nil
}

// enableOffload turns generic receive offload on.
func enableOffload(raw syscall.RawConn) bool {
	var refused error
	err := raw.Control(func(fd uintptr) {
		refused = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_UDP, udpGRO, 1)
	})
	return err == nil && refused == nil
}

// ReadBatch implements the interface that quic-go reads packets with. It waits for the first packet. A packet that is longer than its
// buffer is truncated, as the kernel does.
func (c *groConn) ReadBatch(out []ipv4.Message, flags int) (int, error) {
	for failures := 0; len(c.read) == 0; {
		n, err := c.batch.ReadBatch(c.messages, flags)
		if err != nil {
			if failures++; !c.refusals.wait(err, failures) {
				return 0, err
			}
			continue
		}
		c.read = c.messages[:n]
		c.next()
	}
	if c.burst >= groBurst {
		c.burst = 0
		runtime.Gosched()
	}
	n := 0
	for ; n < len(out) && len(c.read) > 0; n++ {
		m := &c.read[0]
		packet := c.rest[:min(c.segment, len(c.rest))]
		out[n].N = copy(out[n].Buffers[0], packet)
		out[n].NN = copy(out[n].OOB, m.OOB[:m.NN])
		out[n].Addr, out[n].Flags = m.Addr, m.Flags
		if c.rest = c.rest[len(packet):]; len(c.rest) == 0 {
			c.read = c.read[1:]
			c.next()
		} else {
			c.burst++
		}
	}
	return n, nil
}

// next continues with the next message of the last read.
func (c *groConn) next() {
	if len(c.read) == 0 {
		return
	}
	m := &c.read[0]
	c.rest = m.Buffers[0][:m.N]
	if c.segment = segmentSize(m.OOB[:m.NN]); c.segment <= 0 {
		c.segment = max(m.N, 1)
	}
}

// segmentSize returns the size of the merged packets, or 0 if the packet was not merged.
func segmentSize(control []byte) int {
	messages, err := syscall.ParseSocketControlMessage(control)
	if err != nil {
		return 0
	}
	for _, m := range messages {
		if m.Header.Level == syscall.IPPROTO_UDP && m.Header.Type == udpGRO && len(m.Data) >= 4 {
			return int(binary.NativeEndian.Uint32(m.Data))
		}
	}
	return 0
}

// refusedSegments returns the size of the packets if a segmented send has failed with EINVAL, as in some kernels and
// sandboxes, and otherwise 0. rest has the other control messages.
func refusedSegments(err error, control []byte) (size int, rest []byte) {
	if !errors.Is(err, syscall.EINVAL) {
		return 0, nil
	}
	messages, _ := syscall.ParseSocketControlMessage(control)
	from := 0
	for _, m := range messages {
		to := min(from+syscall.CmsgSpace(len(m.Data)), len(control))
		if m.Header.Level == syscall.IPPROTO_UDP && m.Header.Type == udpSegment && len(m.Data) >= 2 {
			return int(binary.NativeEndian.Uint16(m.Data)), slices.Concat(control[:from], control[to:])
		}
		from = to
	}
	return 0, nil
}
