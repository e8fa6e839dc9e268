package distance

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Beyond maxHeldBytes, packets wait in the device. Beyond maxWaiting packets, the device drops and counts them.
	maxHeldBytes = 256 << 20
	maxWaiting   = 10_000

	// offloads are TUN_F_CSUM, TSO4, TSO6, USO4 and USO6 of linux/if_tun.h. As with a network card, a burst of TCP
	// or UDP stays in one piece, so neither protocol pays more for the relay.
	offloads = 0x01 | 0x02 | 0x04 | 0x20 | 0x40
)

// link is the delay line for packets. It writes them back unchanged to the device from which it has read them.
type link struct {
	device    int
	delay     time.Duration
	held      []packet
	heldBytes int
	buffer    [128 << 10]byte // a burst has at most 64 KiB and a header
}

type packet struct {
	data []byte
	due  time.Time
}

func openLink(delay time.Duration) (*link, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(interfaces, func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 }) {
		return nil, errors.New("this network namespace is in use")
	}
	device, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("opening /dev/net/tun: %w", err)
	}
	if err = createDevice(device); err == nil {
		err = routeThroughDevice()
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(device))
	}
	return &link{device: device, delay: delay}, nil
}

func createDevice(device int) error {
	request, err := unix.NewIfreq(deviceName)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(device, unix.TUNSETIFF, request); err != nil {
		return fmt.Errorf("creating a TUN device: %w", err)
	}
	if err := unix.IoctlSetInt(device, unix.TUNSETOFFLOAD, offloads); err != nil {
		return fmt.Errorf("switching on offloads, which need Linux 6.2: %w", err)
	}
	return nil
}

// routeThroughDevice diverts the packets that programs send ("iif lo"). Packets that come back from the device
// match only the last rule, and are delivered.
func routeThroughDevice() error {
	for name, value := range map[string]string{
		"conf/" + deviceName + "/route_localnet": "1",
		"conf/" + deviceName + "/accept_local":   "1",
		"conf/" + deviceName + "/rp_filter":      "0",
		"conf/all/rp_filter":                     "0",
		"tcp_no_metrics_save":                    "1", // or a system would inherit the windows of the previous system
	} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0); err != nil {
			return err
		}
	}
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf(`link set lo up
link set %[1]s mtu %[2]d txqueuelen %[3]d up
route add %[4]s dev %[1]s src %[4]s table 100
rule add priority 1 from %[5]s lookup local
rule add priority 2 iif lo lookup 100
rule add priority 3 lookup local
rule delete priority 0
`, deviceName, mtu, maxWaiting, farHost, NearHost))
	if out, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("setting routes with ip, which Debian has in the package iproute2: %w: %s", err, out)
	}
	return nil
}

func (l *link) source() int {
	if l.heldBytes >= maxHeldBytes {
		return -1
	}
	return l.device
}

func (l *link) take() error {
	n, err := unix.Read(l.device, l.buffer[:])
	if err != nil {
		return fmt.Errorf("reading a packet: %w", err)
	}
	l.held = append(l.held, packet{due: time.Now().Add(l.delay), data: bytes.Clone(l.buffer[:n])})
	l.heldBytes += n
	return nil
}

func (l *link) release() (time.Time, error) {
	for now := time.Now(); len(l.held) > 0; l.held = l.held[1:] {
		next := l.held[0]
		if next.due.After(now) {
			return next.due, nil
		}
		if _, err := unix.Write(l.device, next.data); err != nil {
			return time.Time{}, fmt.Errorf("delivering a packet: %w", err)
		}
		l.held[0] = packet{}
		l.heldBytes -= len(next.data)
	}
	return time.Time{}, nil
}
