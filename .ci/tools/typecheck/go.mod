// It needs only the standard library, so apidiff can share package source without the linters' dependencies.
module github.com/hupe1980/rivven-cluster/.ci/tools/typecheck

go 1.26.0
