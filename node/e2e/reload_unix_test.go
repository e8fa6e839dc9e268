//go:build long && unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// SIGHUP makes a node read its configuration again. systemd learns of the start, the reload and the stop.
func TestReloadAfterSIGHUP(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	m := c.members[0]
	path := filepath.Join(c.dir, "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	states := make(chan string, 64)
	go func() {
		defer close(states)
		b := make([]byte, 4096)
		for {
			n, err := socket.Read(b)
			if err != nil {
				return
			}
			states <- string(b[:n])
		}
	}()
	notified := func(want string) {
		t.Helper()
		ended, limit := m.ended, time.After(60*time.Second)
		for {
			select {
			case state, open := <-states:
				if !open {
					t.Fatalf("the node has exited without %s", want)
				}
				if strings.HasPrefix(state, want) {
					return
				}
			case <-ended: // what it sent before is still read
				ended = nil
				_ = socket.SetReadDeadline(time.Now().Add(time.Second))
			case <-limit:
				t.Fatalf("no %s within a minute", want)
			}
		}
	}
	m.environment = []string{"NOTIFY_SOCKET=" + path}
	m.start()
	notified("READY=1")

	writeFile(t, m.config, []byte(m.yaml()+"  log: {level: debug}\n  zone: b\n"))
	m.signal(syscall.SIGHUP)
	notified("RELOADING=1")
	notified("READY=1")
	writeFile(t, m.config, []byte("cluster: {node_id: none}\n"))
	m.signal(syscall.SIGHUP)
	notified("READY=1")
	for _, want := range []string{`"changed":["log.level"],"need_restart":["zone"]`, "nothing has changed"} {
		c.until(fmt.Sprintf("the log says %s", want), 20*time.Second, func(context.Context) error {
			if len(m.log.lines("SIGHUP", want)) == 0 {
				return errors.New("no such line")
			}
			return nil
		})
	}
	awaitRefusal := func(want bool) {
		c.until(fmt.Sprint("can-stop knows of the refusal: ", want), 20*time.Second, func(ctx context.Context) error {
			check, err := m.client().CanStop(ctx, uint64(m.id))
			if err == nil && strings.Contains(fmt.Sprint(check.Reasons), "after SIGHUP") != want {
				err = fmt.Errorf("the reasons are %q", check.Reasons)
			}
			return err
		})
	}
	awaitRefusal(true)
	writeFile(t, m.config, []byte(m.yaml()))
	m.signal(syscall.SIGHUP)
	notified("READY=1")
	awaitRefusal(false)
	c.write(m, "after")
	m.signal(interrupt)
	notified("STOPPING=1")
	if code := m.wait(30 * time.Second); code != 0 {
		t.Fatalf("exit code %d", code)
	}
}
