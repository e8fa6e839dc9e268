// apidiff needs a newer golang.org/x/tools than the linters use.
module github.com/hupe1980/rivven-cluster/.ci/tools/apidiff

go 1.26.0

replace github.com/hupe1980/rivven-cluster/.ci/tools/typecheck => ../typecheck

require (
	github.com/hupe1980/rivven-cluster/.ci/tools/typecheck v0.0.0
	golang.org/x/exp v0.0.0-20261211212107-2c960c75c82f
)

require golang.org/x/tools v0.54.0 // indirect
