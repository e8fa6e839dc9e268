package runner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// FindProgram returns the path of a program, or "". Debian keeps those of PostgreSQL out of PATH.
func FindProgram(name string) string {
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name) // the pattern is valid
	if len(found) == 0 {
		return ""
	}
	return found[len(found)-1]
}

// Build compiles a package of the module in a folder, and returns the path of the program, which ends in name.
func Build(ctx context.Context, module, pkg, name string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(cache, "rivven-versus", name)
	c := exec.CommandContext(ctx, "go", "build", "-C", module, "-o", path, pkg)
	c.Env = append(os.Environ(), "CGO_ENABLED=0") // as in the releases of these programs
	var out bytes.Buffer
	c.Stdout, c.Stderr = &out, &out
	if err := onOuterNetwork(c.Run); err != nil {
		return "", fmt.Errorf("building %s in %q, which must be the folder testkit/versus of a checkout: %w: %s", pkg, module, err, &out)
	}
	return path, nil
}

// VersionOf returns what a program prints for --version.
func VersionOf(program string) string {
	out, err := exec.Command(FindProgram(program), "--version").Output()
	if err != nil {
		return program + " (version unknown)"
	}
	return strings.TrimSpace(string(out))
}

// Command returns a command that runs in dir, and is interrupted when ctx ends.
// PostgreSQL refuses to run as root, so root runs it as nobody, who then owns dir.
func Command(ctx context.Context, dir string, line []string) (*exec.Cmd, error) {
	c := exec.CommandContext(ctx, FindProgram(line[0]), line[1:]...)
	c.Dir = dir
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	c.WaitDelay = 10 * time.Second
	if os.Geteuid() != 0 {
		return c, nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return nil, err
	}
	uid, uidErr := strconv.ParseUint(nobody.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(nobody.Gid, 10, 32)
	if err := errors.Join(uidErr, gidErr); err != nil {
		return nil, err
	}
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	return c, os.Chown(dir, int(uid), int(gid))
}
