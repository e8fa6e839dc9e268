package raftnode

import (
	"net"
	"strings"
	"testing"
	"time"
)

func TestTCPListensOnTheNamedPort(t *testing.T) {
	app, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := alone(t, certificate(t, 365*24*time.Hour, 365*24*time.Hour))
	cfg.TCPPort = app.Addr().(*net.TCPAddr).Port
	for isOn, want := range map[bool]string{false: "together with TCP", true: "listen tcp"} {
		cfg.TCP = isOn
		system, _ := loggedSystem()
		if _, err := Start(t.Context(), system, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	_ = app.Close()

	cfg.TCP = true
	system, _ := loggedSystem()
	n, err := Start(t.Context(), system, cfg)
	stopAtEnd(t, n, err)
	conn, err := net.Dial("tcp", app.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}
