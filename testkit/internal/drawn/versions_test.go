//go:build long

package drawn

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"go/scanner"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	root         = "../../.."
	driverFolder = "testkit/internal/drawn/driver"
)

// sharedFolders replace those of a release, so that all versions run the same mixes on the same network.
var sharedFolders = []string{"testkit/network", "testkit/internal/drawn", driverFolder}

// version is a release or the working tree.
type version struct {
	name string
	// cache is a folder for the results. Its name covers all that they depend on.
	cache string
	// driver returns the path of the program.
	driver func() (string, error)
}

func cacheFolder(t *testing.T, name string, inputs []byte) string {
	t.Helper()
	base, err := os.UserCacheDir()
	if err != nil {
		base = t.TempDir()
	}
	folder := filepath.Join(base, "rivven-drawn", fmt.Sprintf("%s-%.8x", name, sha256.Sum256(inputs)))
	must(t, os.MkdirAll(folder, 0o755))
	return folder
}

func workingTree(t *testing.T) version {
	t.Helper()
	driver := filepath.Join(t.TempDir(), "driver.exe")
	must(t, buildDriver(root, driver))
	program, err := os.ReadFile(driver)
	must(t, err)
	return version{name: "now", cache: cacheFolder(t, "tree", program), driver: func() (string, error) { return driver, nil }}
}

// version builds the release only once a result is missing, and keeps the program in the cache.
func (r release) version(t *testing.T) version {
	t.Helper()
	if _, err := output(exec.Command("git", "cat-file", "-e", r.commit)); err != nil {
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
			t.Skipf("release %s is needed from the history (git fetch --unshallow): %v", r.name, err)
		}
		t.Fatal(err)
	}
	shared, tree := sharedSources(t), t.TempDir()
	cache := cacheFolder(t, r.commit, withoutComments(shared))
	return version{name: r.name, cache: cache, driver: sync.OnceValues(func() (string, error) {
		driver := filepath.Join(cache, "driver.exe")
		if _, err := os.Stat(driver); err == nil {
			return driver, nil
		}
		if err := r.checkOut(tree, shared); err != nil {
			return "", err
		}
		unfinished := fmt.Sprint(driver, os.Getpid()) // another test may use the same cache
		if err := buildDriver(tree, unfinished); err != nil {
			return "", err
		}
		return driver, os.Rename(unfinished, driver)
	})}
}

// sharedSources returns the code in sharedFolders by its path.
func sharedSources(t *testing.T) map[string][]byte {
	t.Helper()
	sources := map[string][]byte{}
	for _, folder := range sharedFolders {
		entries, err := os.ReadDir(filepath.Join(root, folder))
		must(t, err)
		for _, entry := range entries {
			if name := path.Join(folder, entry.Name()); strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
				sources[name], err = os.ReadFile(filepath.Join(root, name))
				must(t, err)
			}
		}
	}
	return sources
}

// withoutComments lets the cache survive a better comment.
func withoutComments(sources map[string][]byte) (code []byte) {
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(name, -1, len(sources[name])), sources[name], nil, 0)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			code = fmt.Appendln(code, kind, text)
		}
	}
	return code
}

func (r release) checkOut(tree string, shared map[string][]byte) error {
	args := []string{"-C", root, "archive", "--format=zip", "-0", r.commit, "--", ":!:*/testdata/*"}
	for _, folder := range sharedFolders {
		args = append(args, ":!:"+folder)
	}
	archive, err := output(exec.Command("git", args...))
	if err != nil {
		return err
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	err = os.CopyFS(tree, files)
	for name, source := range shared {
		file := filepath.Join(tree, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, source, 0o644))
	}
	return err
}

// buildDriver uses -trimpath, with which Go's cache also works for another directory.
func buildDriver(tree, program string) error {
	cmd := exec.Command("go", "build", "-C", tree, "-trimpath", "-buildvcs=false", "-o", program, "./"+driverFolder)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	_, err := output(cmd)
	return err
}

// run returns the result of a take, from the cache if that has it.
func (v version) run(t *testing.T, mix Mix) (result Result) {
	t.Helper()
	input, err := json.Marshal(mix)
	must(t, err)
	file := filepath.Join(v.cache, fmt.Sprintf("%d-%.8x.json", mix.Seed, sha256.Sum256(input)))
	if cached, err := os.ReadFile(file); err == nil && json.Unmarshal(cached, &result) == nil {
		return result
	}
	driver, err := v.driver()
	must(t, err)
	cmd := exec.Command(driver)
	cmd.Stdin = bytes.NewReader(input)
	printed, err := output(cmd)
	must(t, err)
	must(t, json.Unmarshal(printed, &result))
	must(t, os.WriteFile(file, printed, 0o644))
	return result
}

// output returns the standard output of a command. The error contains its standard error.
func output(cmd *exec.Cmd) ([]byte, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%v: %w: %s", cmd, err, bytes.TrimSpace(exit.Stderr))
	}
	return out, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
