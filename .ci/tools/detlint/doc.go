// Command detlint holds code that the test kit simulates to the determinism rules of CONTRIBUTING.md. make lint runs it:
//
//	tool=$(go tool -C .ci/tools -n detlint) && "$tool" -test=false ./...
//
// scope.go lists the files that are checked, and the only exceptions; no comment in the code silences a finding. The tool checks
// the files of one operating system, that of the build.
//
// A loop over a map is accepted if every order of the entries leads to the same result: see [loop]. The tool assumes what it can't
// see: two entries of a map don't point to the same object, what the loop changes is reached only through the names in the loop,
// and a function that compares two elements for a sort never calls different ones equal.
package main
