package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

const baseTable = "one a TestA\ntwo a/...\ntwo a/module\n"

// repository returns a small repository that passes all checks, with one file added or replaced.
func repository(t *testing.T, file, text string) (fstest.MapFS, table, []test) {
	root := fstest.MapFS{
		tableFile:              {Data: []byte(baseTable)},
		scriptFile:             {},
		"a/a_test.go":          {Data: []byte("package a\nfunc TestA()\nfunc TestMain()\nfunc BenchmarkA()")},
		"a/long_test.go":       {Data: []byte("//go:build long\n\npackage a\nfunc TestAB() { t.Run(\"x y\", nil) }\nfunc FuzzA()")},
		"a/a_windows_test.go":  {Data: []byte("package a\nfunc TestWindows()")},
		"a/b/b_test.go":        {Data: []byte("package b\nfunc Example()")},
		"a/module/go.mod":      {},
		"a/module/m_test.go":   {Data: []byte("package m\nfunc TestM()")},
		"a/testdata/x_test.go": {},
		"a/_overlay/x_test.go": {},
	}
	root[file] = &fstest.MapFile{Data: []byte(text)}
	rules, tableErr := readTable(root)
	tests, err := findTests(root)
	if err = errors.Join(err, tableErr); err != nil {
		t.Fatal(err)
	}
	return root, rules, tests
}

func TestEachTestIsPlannedOnce(t *testing.T) {
	_, rules, tests := repository(t, "README.md", "")
	for step, want := range map[string]string{
		"one": "[[. ./a -run ^(TestA)$]]",
		"two": "[[. ./a -run ^(TestAB|FuzzA)$] [. ./a/b] [a/module .]]",
	} {
		if got := fmt.Sprint(rules.plan(step, tests)); got != want {
			t.Errorf("%s: got %s, want %s", step, got, want)
		}
	}
}

func TestTestsThatWouldNotRunAreReported(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"README.md", "`go test ./...`, `go test ./a`, `go test -tags long ./a -run TestAB/x`, `go test ./a -run '^$' -bench BenchmarkA`", "<nil>"},
		{"README.md", "`go test ./a -run TestA`", "needs -tags long"},
		{"README.md", "`go test ./a/b -run '^TestA$'`", "no such test"},
		{"ab/new_test.go", "package ab\nfunc TestNew()", "TestNew of ab belongs to no step"},
		{"a/b/go.mod", "", "Example of a/b belongs to no step"},
		{"a/typo_test.go", "//go:build slow\n\npackage a\nfunc TestSlow()", "TestSlow of a belongs to no step"},
		{tableFile, "three a/b\n" + baseTable, "no step three"},
		{tableFile, baseTable + "one a/b", ":4 selects no test"},
		{tableFile, "one a (Test|Fuzz)A(B|[|(]*)\ntwo a/...\ntwo a/module", "<nil>"},
		{tableFile, "one a Test(AB|(Log|Events).*Kills)\n" + baseTable, `:1: the alternatives ["(Log|Events).*Kills" "Log" "Events"]`},
		{tableFile, "one a Test(AB|ABC)\n" + baseTable, `["ABC"]`},
		{tableFile, "one a TestAB\none a FuzzA|TestAB\n" + baseTable, `:2: the alternatives ["TestAB"]`},
		{tableFile, "one a (?i)testab\n" + baseTable, "use plain groups"},
		{"README.md", "`go test -tags long ./a -run 'TestAB|Gone'`", `["Gone"]`},
		{scriptFile, "# -run Gone\ngo_test ./a -run '^TestAB$/x_y'; }\nsome_packages='/a(/|$)'", "<nil>"},
		{scriptFile, "go_test -run 'TestA|Example' ./a", `.ci/run:1: the alternatives ["Example"]`},
		{scriptFile, "go_test ./a -run '^TestAB$/^(x_y|z)$'", `["z"]`},
		{scriptFile, "local some='Fuzz|Gone'\n(cd a && program -test.run \"$some\" -test.v)", `:2: the alternatives ["Gone"]`},
		{scriptFile, "\tsimulate '^TestA$' 4 80", "^TestA$ selects no test"},
		{scriptFile, "some_packages='/a$'\nsome_packages+='|/a/(b|module)$'", `:2: the alternatives ["module"]`},
	} {
		root, rules, tests := repository(t, c.file, c.text)
		err := errors.Join(rules.check(tests, []string{"one", "two"}), checkScript(root, tests), checkCommands(root, tests))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %q: got %v, want %s", c.file, c.text, err, c.want)
		}
	}
}

func TestQuickBuildIsLimited(t *testing.T) {
	const withNode, recompiled = "a.test;;fmt node [a.test]\n", "b [a.test];a;fmt\n"
	full := "a [a.test];a;node\na_test [a.test];a;node\nc.test;;node/config\n" + strings.Repeat(withNode, 8) + strings.Repeat(recompiled, 10)
	for more, want := range map[string]string{"": "<nil>", withNode: "contain a node", recompiled: "compiled again"} {
		if err := readBuild(full + more).check(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q: got %v, want %s", more, err, want)
		}
	}
}
