//go:build long

package deploy_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func output(t *testing.T, dir string, command ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, stderr.String())
	}
	return string(out)
}

// commit creates a repository with the files.
func commit(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	create(t, dir, files)
	output(t, dir, "git", "init", "-q")
	output(t, dir, "git", "add", ".")
	output(t, dir, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "test")
	return dir
}

func create(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestBuildContext checks what the compiler in the image gets to see. It marks the version as dirty
// if git reports a change, and a tracked file that is left out is one.
func TestBuildContext(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("buildah"); err != nil && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skip("buildah is not installed")
	}
	if os.Geteuid() != 0 {
		t.Skip("buildah needs root, or a range of user ids that not every account has")
	}
	// The repository has the names of all files, the rules that ignore some, and a Dockerfile that only copies.
	files := map[string]string{}
	for name := range strings.SplitSeq(strings.TrimSuffix(output(t, "../..", "git", "ls-files", "-z"), "\x00"), "\x00") {
		if files[name] = ""; strings.HasSuffix(name, "ignore") {
			files[name] = read(t, "../../"+name)
		}
	}
	const dockerfile = "node/deploy/Dockerfile"
	build, _, _ := strings.Cut(read(t, "Dockerfile"), "\nFROM scratch\n")
	files[dockerfile] = "FROM scratch\n" + strings.Join(regexp.MustCompile(`(?m)^COPY .*\n`).FindAllString(build, -1), "")
	clone := commit(t, files)
	app := commit(t, map[string]string{
		"main.go": "", "main_test.go": "", "dist/index.html": "", "bin/release": "", ".gitignore": ".env", ".dockerignore": ".env",
	})
	for dir, private := range map[string][]string{clone: {"bin/rivven-node", "dist/SHA256SUMS", "rivven-data/ca.key"}, app: {".env"}} {
		for _, name := range private {
			create(t, dir, map[string]string{name: ""})
		}
		work := t.TempDir()
		seen := filepath.Join(work, "seen")
		output(t, dir, "buildah", "--root", work+"/root", "--runroot", work+"/run", "--storage-driver", "vfs",
			"build", "--pull-never", "--isolation", "chroot", "-f", filepath.Join(clone, dockerfile), "--output", seen, ".")
		if changes := output(t, seen, "git", "status", "--porcelain", "--ignored"); changes != "" {
			t.Errorf("with the private files %s, the build sees these differences from the commit:\n%.300s", private, changes)
		}
	}
}
