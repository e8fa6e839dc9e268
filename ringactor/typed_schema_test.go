package ringactor_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

type schemaChecker interface {
	CheckSchema(t ringactor.TestingT, file string)
}

func kindWith[T any]() schemaChecker { return ringactor.Define[struct{ N T }]("c") }

// expectSchema checks versions of a kind in turn. If want is empty, all must pass.
func expectSchema(t *testing.T, committed, want string, versions ...schemaChecker) {
	t.Helper()
	file, c := filepath.Join(t.TempDir(), "c.schema"), &complaints{T: t}
	if err := os.WriteFile(file, []byte(committed), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, k := range versions {
		k.CheckSchema(c, file)
	}
	if !strings.Contains(c.text, want) || want == "" && c.text != "" {
		t.Errorf("the complaints are %q, want %q", c.text, want)
	}
}

type quoted64 struct {
	N int64 `json:",string"`
}

type quoted32 struct {
	N int32 `json:",string"`
}

func TestCheckSchemaNoticesNarrowerTypes(t *testing.T) {
	expectSchema(t, "", "int64", kindWith[int64](), kindWith[int32]())
	expectSchema(t, "", "int8", kindWith[int8](), kindWith[uint64]())
	expectSchema(t, "", "uint64", kindWith[uint64](), kindWith[int64]())
	expectSchema(t, "", "float64", kindWith[float64](), kindWith[float32]())
	expectSchema(t, "", "int64", kindWith[int](), kindWith[float64]())
	expectSchema(t, "", "[]int64", kindWith[[]*int64](), kindWith[[]int16]())
	expectSchema(t, "", "[]string", kindWith[[]string](), kindWith[[2]string]())
	expectSchema(t, "", "[3]string", kindWith[[3]string](), kindWith[[2]string]())
	expectSchema(t, "", "map[string]", kindWith[map[string]bool](), kindWith[map[int]bool]())
	expectSchema(t, "", "map[int64]", kindWith[map[int64]bool](), kindWith[map[int8]bool]())
	expectSchema(t, "", "to quoted int32", kindWith[quoted64](), kindWith[quoted32]())
	expectSchema(t, "", "to int64", kindWith[quoted64](), kindWith[struct{ N int64 }]())
	expectSchema(t, "", "]any", kindWith[map[string]any](), kindWith[map[string]string]())

	expectSchema(t, "", "", kindWith[uint8](), kindWith[int32](), kindWith[int64](), kindWith[*int]())
	expectSchema(t, "", "", kindWith[[2]float32](), kindWith[[3]float32](), kindWith[[]float64]())
	expectSchema(t, "", "", kindWith[map[int8]bool](), kindWith[map[int]bool](), kindWith[map[string]bool]())
}

type everyForm[N any] struct {
	At    time.Time
	Blob  []byte
	Count N
	Grid  map[int][2]float32
	Next  []*everyForm[N]
	On    bool
}

func TestCheckSchemaReadsTheFilesOfItsFirstRelease(t *testing.T) {
	const golden = `Add.Result: integer
Add: string
State@1 At: time.Time
State@1 Blob: bytes
State@1 Count: integer
State@1 Grid: map of list of number
State@1 Next: list of object
State@1 On: boolean
State@1: object
items.lines: string
`
	expectSchema(t, golden, "", withEveryForm[uint8]())
	expectSchema(t, golden, "Count: integer", withEveryForm[string]())
	expectSchema(t, golden, "Count: int64", withEveryForm[int64](), withEveryForm[int32]())
}

func withEveryForm[N any]() schemaChecker {
	k := ringactor.Define[everyForm[N]]("c")
	ringactor.Declare[string, int](k, "Add")
	ringactor.DefineItems[string, string](k, "lines")
	return k
}

func protoKind[S proto.Message]() schemaChecker { return ringactor.Durable[S]("c", nil) }

func TestCheckSchemaFailsWithoutItsFile(t *testing.T) {
	file, c := filepath.Join(t.TempDir(), "testdata", "c.schema"), &complaints{T: t}
	kindWith[int]().CheckSchema(c, file)
	if !strings.Contains(c.text, file+" was missing") {
		t.Errorf("the complaints are %q", c.text)
	}
	kindWith[int]().CheckSchema(t, file)
	ringactor.Actors("stores-nothing", nil).CheckSchema(t, filepath.Join(t.TempDir(), "none.schema"))
}

func TestCheckSchemaComparesProtobufByNumbers(t *testing.T) {
	wide := protoKind[*wrapperspb.Int64Value]()
	expectSchema(t, "State cents 1: int32", "", wide)
	expectSchema(t, "State value 2: int64", "the number of value changes from 2 to 1", wide)
	expectSchema(t, "", "from int64 to int32", wide, protoKind[*wrapperspb.Int32Value]())
	expectSchema(t, "", "from float to double", protoKind[*wrapperspb.FloatValue](), protoKind[*wrapperspb.DoubleValue]())

	k := ringactor.Define[int]("c") // stores its messages as JSON
	ringactor.Declare[*partition.Failed, int](k, "Fail")
	expectSchema(t, "Fail reason: string", "", k)
	expectSchema(t, "Fail why: string", "why is gone", k)
}

func migratingFrom[Old any]() schemaChecker {
	k := ringactor.Define[string]("c")
	ringactor.Migrate(k, 1, func(Old) string { return "" })
	return k
}

func TestCheckSchemaChecksTheOldTypeOfAMigration(t *testing.T) {
	expectSchema(t, "", "", kindWith[int](), migratingFrom[struct{ N int }](), migratingFrom[struct{}]())
	expectSchema(t, "", "N is gone, and M is new", kindWith[int](), migratingFrom[struct{ M int }]())
	expectSchema(t, "", "no longer has State@2", migratingFrom[struct{ N int }](), kindWith[int]())
}
