package main

import (
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/singlechecker"
)

var analyzer = &analysis.Analyzer{
	Name:      "detlint",
	Doc:       "finds what would make two runs of one seed differ: clocks, random sources, goroutines, blocking, the order of maps, addresses",
	FactTypes: []analysis.Fact{new(effectFree)},
	Run:       run,
}

func main() { singlechecker.Main(analyzer) }

func run(pass *analysis.Pass) (any, error) {
	path, _, _ := strings.Cut(pass.Pkg.Path(), " ")
	folder, ours := strings.CutPrefix(path, module+"/")
	if !ours {
		return nil, nil
	}
	funcs := newFunctions(pass)
	funcs.export()
	for _, f := range pass.Files {
		file := fileName(pass, f)
		if !isChecked(folder + "/" + file) {
			continue
		}
		checkNames(pass, f, folder+"/"+file)
		checkScheduling(pass, f)
		checkAddresses(pass, f)
		checkMaps(pass, f, funcs)
		checkMarshal(pass, f, funcs)
	}
	return nil, nil
}
