package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
)

// loopbackMTU is that of Ethernet. Loopback's usual 65,536 would let TCP send packets that no real network carries, while those of QUIC stay
// below 1,500 bytes.
const loopbackMTU = 1500

// outerNetworkEnv is set in a program that [MainOnOwnNetwork] has started again. It has the path of the network namespace that was left.
const outerNetworkEnv = "VERSUS_OUTER_NETWORK"

// MainOnOwnNetwork is [Main] in a new network namespace, whose loopback has an MTU of 1,500. That needs Linux and root, because PostgreSQL
// refuses to run in a user namespace. Otherwise it uses the machine's loopback as it is. The head of the output names the MTU.
func MainOnOwnNetwork(ctx context.Context, suites []Suite, args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 || args[0] == processCommand || args[0] == distantCommand {
		return Main(ctx, suites, args, stdout, stderr)
	}
	if os.Getenv(outerNetworkEnv) != "" {
		if err := StartLoopback(); err != nil {
			_, _ = fmt.Fprintln(stderr, "versus:", err)
			return 1
		}
		return Main(ctx, suites, args, stdout, stderr)
	}
	c, err := again(ctx, args, stdout, stderr)
	if err == nil {
		c.Env = append(os.Environ(), fmt.Sprintf("%s=/proc/%d/ns/net", outerNetworkEnv, os.Getpid()))
		err = c.Start()
	}
	if err != nil {
		_, _ = fmt.Fprintln(stderr, "versus: loopback keeps its MTU, because there is no network namespace:", err)
		return Main(ctx, suites, args, stdout, stderr)
	}
	if c.Wait() != nil {
		return max(c.ProcessState.ExitCode(), 1)
	}
	return 0
}

// again returns a command that runs this program in a new network namespace, so the machine's own network stays as it is.
func again(ctx context.Context, args []string, stdout, stderr io.Writer) (*exec.Cmd, error) {
	if os.Geteuid() != 0 { // a user namespace has only its root, as whom PostgreSQL refuses to run
		return nil, errors.New("it needs root")
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := exec.CommandContext(ctx, program, args...)
	c.Stdout, c.Stderr = stdout, stderr
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) } // so that it stops its servers
	return c, isolate(c)
}

// mtu returns that of the loopback interface, or 0 if there is none.
func mtu() int {
	interfaces, _ := net.Interfaces() // it is only printed
	for _, i := range interfaces {
		if i.Flags&net.FlagLoopback != 0 {
			return i.MTU
		}
	}
	return 0
}
