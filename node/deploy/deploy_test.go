//go:build long

// Package deploy_test checks the files with which operators run nodes. Those for Kubernetes are checked by the module in the folder kubetest.
package deploy_test

import (
	"bytes"
	"debug/elf"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/config"
)

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// checkArguments runs the program with a configuration that does not exist: it must complain about that and not about its arguments.
func checkArguments(t *testing.T, args []string) {
	t.Helper()
	i := slices.Index(args, "--config")
	if i < 0 {
		t.Fatalf("the arguments are %q, want --config", args)
	}
	args = slices.Clone(args)
	args[i+1] = filepath.Join(t.TempDir(), "none.yaml")
	var stderr bytes.Buffer
	if exit := cli.Main(t.Context(), args, io.Discard, &stderr); exit != cli.ExitUsage || !strings.Contains(stderr.String(), "none.yaml") {
		t.Errorf("%q: exit %d: %s", args, exit, stderr.String())
	}
}

// With ProtectSystem=strict, the node can write only where the unit says so.
func TestSystemdUnitAllowsTheManualsSecondDisk(t *testing.T) {
	const disk = "/srv/rivven"
	if !strings.Contains(read(t, "../../docs/operate/deployment.md"), "`"+disk+"`") {
		t.Errorf("the manual doesn't name %s", disk)
	}
	for _, line := range []string{"ReadWritePaths=-" + disk, "RequiresMountsFor=" + disk} {
		if !strings.Contains(read(t, "rivven-node.service"), "\n"+line+"\n") {
			t.Errorf("the unit lacks %s", line)
		}
	}
}

func TestSystemdUnit(t *testing.T) {
	const unit = "rivven-node.service"
	text := read(t, unit)
	command := regexp.MustCompile(`(?m)^ExecStart=(\S+) (.*)$`).FindStringSubmatch(text)
	if command == nil {
		t.Fatal("there is no ExecStart")
	}
	checkArguments(t, strings.Fields(command[2]))

	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			t.Fatal(err)
		}
		t.Skip("systemd-analyze is not installed")
	}
	self, err := os.Executable() // verify wants a program that exists
	if err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(t.TempDir(), unit)
	if err := os.WriteFile(copied, []byte(strings.Replace(text, command[1], self, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "systemd-analyze", "verify", copied).CombinedOutput()
	var complaints []string
	for line := range strings.Lines(string(out)) {
		// systemd knows notify-reload since version 253. Earlier ones ignore it.
		if !strings.Contains(line, "ignoring: notify-reload") && strings.Contains(line, unit) {
			complaints = append(complaints, line)
		}
	}
	if err != nil || len(complaints) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	// The exposure goes from 0 to 10. The threshold is in tenths.
	if out, err := exec.CommandContext(t.Context(), "systemd-analyze", "security", "--offline=true", "--threshold=20", copied).CombinedOutput(); err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
}

// TestKubernetesConfiguration loads the configuration as the pod rivven-2 does.
func TestKubernetesConfiguration(t *testing.T) {
	for name, value := range map[string]string{
		"RIVVEN_DATA_DIR": "/var/lib/rivven", "RIVVEN_ADVERTISE_ADDRESS": "rivven-2.rivven.default.svc:9093",
		"RIVVEN_TLS_CA": "/etc/rivven/tls/ca.pem", "RIVVEN_TLS_CERT": "/etc/rivven/tls/rivven-2.pem", "RIVVEN_TLS_KEY": "/etc/rivven/tls/rivven-2.key",
	} {
		t.Setenv(name, value)
	}
	file := filepath.Join(t.TempDir(), "node.yaml") // "auto" is derived from the name of the pod
	if err := os.WriteFile(file, []byte(strings.Replace(read(t, "kubernetes/node.yaml"), "node_id: auto", "node_id: 3", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	if warnings := cfg.Warnings(); len(warnings) > 0 || len(cfg.Peers) != 3 || cfg.Admin.HealthBind != "0.0.0.0:9095" {
		t.Errorf("%v\n%+v", warnings, cfg)
	}
	args := regexp.MustCompile(`args: \[(.*)\]`).FindStringSubmatch(read(t, "kubernetes/statefulset.yaml"))
	if args == nil {
		t.Fatal("the container has no arguments")
	}
	checkArguments(t, strings.Split(strings.ReplaceAll(args[1], `"`, ""), ", "))
}

// TestImage puts the file system of the image together, as the Dockerfile says, and runs the program in it.
func TestImage(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the image is for Linux")
	}
	build, final, found := strings.Cut(read(t, "Dockerfile"), "\nFROM scratch\n")
	if !found {
		t.Fatal("the last stage is not empty")
	}
	if !strings.Contains(final, "\nUSER 65532:65532\n") {
		t.Error("the image runs as root")
	}
	command := regexp.MustCompile(`ARG PACKAGE=(\S+)\n(?s:.*) CGO_ENABLED=0 (go build .*) -o /out/rivven-node "\$PACKAGE" `).FindStringSubmatch(build)
	if command == nil {
		t.Fatal("the program is not built without cgo")
	}
	root := t.TempDir()
	for _, line := range regexp.MustCompile(`(?m)^COPY --from=build (?:--chown=65532:65532 )?/out/(\S+) (\S+)$`).FindAllStringSubmatch(final, -1) {
		target := filepath.Join(root, line[2])
		if line[1] == "data" {
			parents := os.MkdirAll(filepath.Dir(target), 0o755) //nolint:gosec // as in an image
			if err := errors.Join(parents, os.Mkdir(target, 0o700)); err != nil {
				t.Fatal(err)
			}
			continue
		}
		args := []string{"build", "-trimpath", "-ldflags=-s -w", "-o", target, "../../" + strings.TrimPrefix(command[1], "./")}
		if want := "go " + strings.Join(args[:2], " ") + " -ldflags='-s -w'"; command[2] != want {
			t.Errorf("the Dockerfile builds with %q, and this test with %q", command[2], want)
		}
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	entry := regexp.MustCompile(`ENTRYPOINT \["(\S+)"\]`).FindStringSubmatch(final)
	if entry == nil {
		t.Fatal("there is no ENTRYPOINT")
	}
	binary, err := elf.Open(filepath.Join(root, entry[1]))
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	if libraries, err := binary.ImportedLibraries(); err != nil || len(libraries) > 0 {
		t.Errorf("the program needs libraries, which the image does not have: %v %v", libraries, err)
	}
	runInImage(t, root, entry[1])
}

func TestImageHasPublicCAs(t *testing.T) {
	_, final, _ := strings.Cut(read(t, "Dockerfile"), "\nFROM scratch\n")
	if !strings.Contains(final, " /etc/ssl/certs/ca-certificates.crt\n") {
		t.Error("there is no bundle where crypto/x509 looks for one")
	}
}

func TestStartMayTakeAsLongAsItsSupervisorsAllow(t *testing.T) {
	var help bytes.Buffer
	cli.Main(t.Context(), []string{"run", "--help"}, &help, io.Discard)
	for want, text := range map[string]string{
		`--start-timeout [^(]*\(default\s+5m0s\)`:        help.String(),
		`periodSeconds: 1\n.*\n *failureThreshold: 300 `: read(t, "kubernetes/statefulset.yaml"),
		`TimeoutStartSec=300s`:                           read(t, "rivven-node.service"),
	} {
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("no %s in:\n%s", want, text)
		}
	}
}

// TestPodCopiesItsOwnKey runs the command of the init container.
func TestPodCopiesItsOwnKey(t *testing.T) {
	lists := regexp.MustCompile(`(?s)initContainers:.*?args: \[(.*?)\]`).FindStringSubmatch(read(t, "kubernetes/statefulset.yaml"))
	if lists == nil {
		t.Fatal("there is no init container")
	}
	t.Chdir(t.TempDir())
	for _, line := range []string{
		"tls ca create --out all",
		"tls cert create --ca all --id 1 --out all",
		strings.NewReplacer(`"/`, "", `"`, "", ",", "", "$(POD_NAME)", "node").Replace(lists[1]),
	} {
		if exit := cli.Main(t.Context(), strings.Fields(line), io.Discard, t.Output()); exit != 0 {
			t.Fatalf("%s: exit %d", line, exit)
		}
	}
	if own, _ := os.ReadDir("own"); len(own) != 3 || read(t, "own/node.key") != read(t, "all/node.key") {
		t.Errorf("the node gets %v", own)
	}
}
