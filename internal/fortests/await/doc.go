// Package await receives from channels in tests of code that runs on goroutines. If nothing comes, the
// test fails after [Limit] and shows where every goroutine is, instead of waiting until the timeout of go test.
//
//	if err := await.Value(t, stopped); err != nil {
//
// Tests in virtual time don't need it: a world ends when nothing is left to do.
package await
