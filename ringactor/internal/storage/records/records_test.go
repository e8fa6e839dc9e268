package records_test

import (
	"bytes"
	"errors"
	"io"
	"syscall"
	"testing"
	"testing/iotest"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

func TestAFailedReadIsNoDamage(t *testing.T) {
	var file bytes.Buffer
	out := records.NewWriter(&file, "TEST", 1)
	out.WriteEncoded(1, make([]byte, 200))
	if _, err := out.Close(&emptypb.Empty{}); err != nil {
		t.Fatal(err)
	}
	for n := range file.Len() + 1 {
		in, err := records.NewReader(io.MultiReader(bytes.NewReader(file.Bytes()[:n]), iotest.ErrReader(syscall.EMFILE)), "TEST", 1, 200)
		if err == nil {
			err = in.Each(&emptypb.Empty{}, func(byte, []byte) error { return nil })
		}
		if !errors.Is(err, syscall.EMFILE) || errors.Is(err, records.ErrInvalid) {
			t.Errorf("after %d bytes: %v", n, err)
		}
	}
}
