package quictransport

import (
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/ipv4"
)

// The thread that preempts goroutines sleeps while the process is idle, and a raw system call wouldn't wake it.
// A timer would, so the packet comes from another process.
func TestGoroutinesArePreemptedAfterAPacket(t *testing.T) {
	const variable, processors = "RIVVEN_TEST_SEND_TO", 2
	if to := os.Getenv(variable); to != "" {
		conn, err := net.Dial("udp", to)
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(300 * time.Millisecond)
		conn.Write([]byte("work"))
		return
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
	packets, err := listenUDP(&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer packets.Close()
	conn, ok := packets.(*groConn)
	if !ok {
		t.Skip("this kernel puts no packets together")
	}
	sender := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	sender.Env = append(os.Environ(), variable+"="+conn.LocalAddr().String())
	if err := sender.Start(); err != nil {
		t.Fatal(err)
	}
	defer sender.Wait()
	if _, err := conn.ReadBatch([]ipv4.Message{{Buffers: [][]byte{make([]byte, 16)}}}, 0); err != nil {
		t.Fatal(err)
	}
	var started atomic.Int32
	var all sync.WaitGroup
	for range processors + 1 {
		all.Go(func() {
			started.Add(1)
			for spins := int64(0); started.Load() <= processors; spins++ {
				if spins == 1e9 {
					t.Error("two goroutines that compute have kept a third from running")
					return
				}
			}
		})
	}
	all.Wait()
}
