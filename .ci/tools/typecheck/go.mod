// It needs only the standard library, so it builds without the linters' dependencies.
module github.com/hupe1980/rivven-cluster/.ci/tools/typecheck

go 1.27.0
