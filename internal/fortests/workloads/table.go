// Package workloads is the frame of TestWorkloads, which keeps a change that helps one mix of callers from harming
// another unnoticed. Each row of a [Table] simulates one mix, and fails if its figures are clearly worse than its record
// in testdata/workloads. Only tests import this package.
package workloads

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	// Folder contains the records of a package's rows, one file for each.
	Folder = "testdata/workloads"
	// Verdict is part of the failure of a row that got worse. The hunt for planted bugs looks for it.
	Verdict = "worse than its record"
)

var recordFlag = flag.Bool("workloads.record", false, "write the records of the rows of TestWorkloads that run")

// A Row simulates one mix with a fixed seed, and notes on the sheet what its callers got. It returns an error if
// the simulation has broken a promise. Such a run can't be recorded.
type Row func(*Sheet) error

// A Table contains the rows of one package. Its zero value is empty.
type Table struct{ rows map[string]Row }

// Add adds a row. Its name, such as "web-beside-job", is also that of its subtest and of its record.
func (table *Table) Add(name string, row Row) {
	if table.rows[name] != nil {
		panic("two workloads are named " + name)
	}
	if table.rows == nil {
		table.rows = map[string]Row{}
	}
	table.rows[name] = row
}

// Run runs each row as a subtest. It also fails for a record without a row, so that no row gets lost by accident.
func (table *Table) Run(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(table.rows)) {
		t.Run(name, func(t *testing.T) { runRow(t, table.rows[name], RecordFile(name)) })
	}
	files, err := os.ReadDir(Folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if name, isRecord := strings.CutSuffix(file.Name(), ".json"); isRecord && table.rows[name] == nil {
			t.Errorf("%s belongs to no row", RecordFile(name))
		}
	}
}

// RecordFile returns the path of a row's record, relative to its package.
func RecordFile(row string) string { return filepath.Join(Folder, row+".json") }

func runRow(t *testing.T, row Row, file string) {
	sheet := newSheet()
	broken := row(sheet)
	got := sheet.record()
	t.Logf("measured:\n%v", got)
	if broken != nil {
		t.Error(broken)
	}
	if len(got.Callers)+len(got.Costs) == 0 {
		t.Fatal("the row has measured nothing")
	}
	want, err := readRecord(file)
	worse := strings.Join(got.worseThan(want), "\n")
	switch {
	case *recordFlag && broken == nil:
		if worse != "" {
			t.Logf("the record gets worse, which needs a commit of its own that says why:\n%s", worse)
		}
		if err := got.write(file); err != nil {
			t.Fatal(err)
		}
	case err != nil:
		t.Errorf("%v: record the row with -workloads.record", err)
	case worse != "":
		t.Errorf("the workload is %s:\n%s", Verdict, worse)
	case len(got.Callers) > len(want.Callers) || len(got.Costs) > len(want.Costs):
		t.Error("the row has new figures: record it with -workloads.record")
	case len(want.worseThan(got)) > 0:
		t.Log("the workload has become clearly better: keep the gain with -workloads.record")
	}
}
