package plain

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// These enums have only their zero. A tariff reads any text, and a grade none.
type (
	tariff int
	grade  int
)

func (tariff) MarshalText() ([]byte, error) { return []byte("tariff(0)"), nil }
func (*tariff) UnmarshalText([]byte) error  { return nil }
func (grade) MarshalText() ([]byte, error)  { return []byte("?"), nil }
func (*grade) UnmarshalText([]byte) error   { return errors.New("no such grade") }

func TestAnOptionalEnumThatIsNotSetIsLeftOut(t *testing.T) {
	c := For[struct {
		Tariff tariff    `json:",omitzero"`
		Grade  grade     `json:",omitempty"`
		Count  int       `json:",omitzero"`
		Since  time.Time `json:",omitzero"`
	}]()
	if got, err := c.Complete([]byte("{}")); string(got) != `{"Count":0,"Since":"0001-01-01T00:00:00Z"}` {
		t.Errorf("%s, %v", got, err)
	}
	if got := fmt.Sprint(c.Schema(true)["required"]); got != "[Count Since]" {
		t.Errorf("required are %s", got)
	}
}
