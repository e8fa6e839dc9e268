// Command release builds the files of a release: for each platform an archive with the programs, the man pages and the licenses, and a list
// of its components (CycloneDX), and the checksums of all.
//
//	make release
//
// The same commit gives the same bytes: times are that of the commit, and no path of the machine gets into the files. Set the version with a
// tag such as v1.2.3 on the commit.
package main

import (
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"
)

var platforms = []string{"linux/amd64", "linux/arm64", "darwin/arm64", "windows/amd64", "freebsd/amd64"}

const (
	program = "rivven-node"
	// example is in the archives so that people can try the log without compiling.
	example = "events"
)

func main() {
	root := flag.String("root", "../../..", "root of the repository")
	out := flag.String("out", "../../../dist", "directory to write to; it must not exist or be empty")
	only := flag.String("platforms", strings.Join(platforms, ","), "what to build for")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := build(ctx, *root, *out, strings.Split(*only, ",")); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// build writes the release of the commit that is checked out in root. It builds in a clone, so changes that are not committed have no effect.
func build(ctx context.Context, root, out string, platforms []string) error {
	if files, err := os.ReadDir(out); err == nil && len(files) > 0 {
		return fmt.Errorf("%s is not empty: remove it first", out)
	}
	if err := os.MkdirAll(out, 0o750); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "rivven-release-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a temporary directory that is left does no harm
	clone := filepath.Join(dir, "clone")
	if _, err := run(ctx, root, nil, "git", "clone", "--quiet", "--shared", ".", clone); err != nil {
		return err
	}
	seconds, err := run(ctx, clone, nil, "git", "log", "-1", "--format=%ct")
	if err != nil {
		return err
	}
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return fmt.Errorf("time of the commit: %w", err)
	}
	committed := time.Unix(unix, 0).UTC()
	var sums strings.Builder
	for _, platform := range platforms {
		files, err := buildPlatform(ctx, clone, platform, committed)
		if err != nil {
			return fmt.Errorf("%s: %w", platform, err)
		}
		for _, f := range files {
			fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(f.content), f.name)
			if err := os.WriteFile(filepath.Join(out, f.name), f.content, 0o644); err != nil { //nolint:gosec // to be published
				return err
			}
			fmt.Println(f.name)
		}
	}
	return os.WriteFile(filepath.Join(out, "SHA256SUMS"), []byte(sums.String()), 0o644) //nolint:gosec // to be published
}

// file is a file of a release, or in one of its archives.
type file struct {
	name       string
	content    []byte
	executable bool
}

func buildPlatform(ctx context.Context, root, platform string, committed time.Time) ([]file, error) {
	system, architecture, found := strings.Cut(platform, "/")
	if !found {
		return nil, errors.New("want a platform such as linux/amd64")
	}
	dir, err := os.MkdirTemp("", "rivven-release-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a temporary directory that is left does no harm
	environment := []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + architecture, "GOFLAGS=-buildvcs=true"}
	// The linker drops debug information, so the compiler needn't produce any. CI has the same flags, and shares the build cache.
	args := []string{"build", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-s -w", "-o", dir + string(filepath.Separator), "./node/" + program, "./node/examples/" + example}
	if _, err := run(ctx, root, environment, "go", args...); err != nil {
		return nil, err
	}
	node, info, err := readProgram(dir, program, system)
	if err != nil {
		return nil, err
	}
	events, eventsInfo, err := readProgram(dir, example, system)
	if err != nil {
		return nil, err
	}
	for _, m := range eventsInfo.Deps {
		if !slices.ContainsFunc(info.Deps, func(d *debug.Module) bool { return d.Path == m.Path }) {
			return nil, fmt.Errorf("%s needs %s, but the licenses and components cover only the modules of %s", example, m.Path, program)
		}
	}
	licenses, err := licensesOf(ctx, root, info)
	if err != nil {
		return nil, err
	}
	license, err := os.ReadFile(filepath.Join(root, "LICENSE")) //nolint:gosec // a path of the caller's own
	if err != nil {
		return nil, err
	}
	pages, err := manPages(info.Main.Version, committed)
	if err != nil {
		return nil, err
	}
	contents := append([]file{node, events, {"LICENSE", license, false}, {"THIRD_PARTY_LICENSES", licenses, false}}, pages...)
	if system == "linux" {
		unit, err := os.ReadFile(filepath.Join(root, "node/deploy/rivven-node.service")) //nolint:gosec // a path of the caller's own
		if err != nil {
			return nil, err
		}
		contents = append(contents, file{"rivven-node.service", unit, false})
	}
	base := strings.Join([]string{program, info.Main.Version, system, architecture}, "_")
	archive, err := pack(base, contents, system == "windows", committed)
	if err != nil {
		return nil, err
	}
	components, err := componentsOf(info, node.content, committed)
	if err != nil {
		return nil, err
	}
	return []file{archive, {name: base + ".cdx.json", content: components}}, nil
}

func readProgram(dir, name, system string) (file, *debug.BuildInfo, error) {
	if system == "windows" {
		name += ".exe"
	}
	binary, err := os.ReadFile(filepath.Join(dir, name)) //nolint:gosec // it was just built
	if err != nil {
		return file{}, nil, err
	}
	info, err := buildinfo.ReadFile(filepath.Join(dir, name))
	return file{name, binary, true}, info, err
}

// licensesOf collects the licenses of Go and of all modules in the program, which have to be distributed with it.
func licensesOf(ctx context.Context, root string, info *debug.BuildInfo) ([]byte, error) {
	goroot, err := run(ctx, root, nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	dirs := []string{"Go " + info.GoVersion + "\t" + goroot}
	for _, m := range info.Deps {
		dir, err := run(ctx, root, nil, "go", "list", "-m", "-f", "{{.Dir}}", m.Path)
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, m.Path+" "+m.Version+"\t"+dir)
	}
	var out strings.Builder
	for _, line := range dirs {
		name, dir, _ := strings.Cut(line, "\t")
		var texts []string
		for _, pattern := range []string{"LICEN[CS]E*", "COPYING*", "NOTICE*"} {
			found, err := filepath.Glob(filepath.Join(dir, pattern))
			if err != nil {
				return nil, err
			}
			texts = append(texts, found...)
		}
		if len(texts) == 0 {
			return nil, fmt.Errorf("%s has no license in %s", name, dir)
		}
		for _, path := range texts {
			text, err := os.ReadFile(path) //nolint:gosec // of a module in the build
			if err != nil {
				return nil, err
			}
			fmt.Fprintf(&out, "%s\n%s, %s\n\n%s\n", strings.Repeat("=", 80), name, filepath.Base(path), strings.TrimSpace(string(text)))
		}
	}
	const font = "node/internal/api/admin/console/page/atkinson-hyperlegible-next.txt"
	text, err := os.ReadFile(filepath.Join(root, font)) //nolint:gosec // of the repository
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(&out, "%s\nAtkinson Hyperlegible Next, font of the console\n\n%s\n", strings.Repeat("=", 80), text)
	return []byte(out.String()), nil
}

// run returns the output of a command.
func run(ctx context.Context, dir string, environment []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), environment...)
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}
