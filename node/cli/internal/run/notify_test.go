//go:build long

package run

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestNotifierSendsToSystemd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Skipf("this system has no unix datagram sockets: %v", err)
	}
	defer func() { _ = socket.Close() }()
	core, logged := observer.New(zap.WarnLevel)
	t.Setenv("NOTIFY_SOCKET", path)
	n := newNotifier(zap.New(core))
	n.reloading()
	n.send("READY=1")
	b := make([]byte, 1024)
	for _, want := range []string{"RELOADING=1\nMONOTONIC_USEC=", "READY=1"} {
		_ = socket.SetReadDeadline(time.Now().Add(10 * time.Second))
		size, err := socket.Read(b)
		if err != nil || !strings.HasPrefix(string(b[:size]), want) {
			t.Fatalf("%q, %v, want %q", b[:size], err, want)
		}
	}
	_ = socket.Close()
	n.send("READY=1")
	if logged.Len() != 1 {
		t.Errorf("a failure is logged %d times", logged.Len())
	}
}
