package s3

import (
	"encoding/xml"
	"testing"

	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

func TestRulesThatTakeTheArchiveAway(t *testing.T) {
	const on, expires = "<Status>Enabled</Status>", "<Expiration><Days>30</Days></Expiration>"
	moves := func(class string) string {
		return "<Transition><Days>30</Days><StorageClass>" + class + "</StorageClass></Transition>"
	}
	for _, c := range []struct {
		rule string
		want bool
	}{
		{on + expires, true},
		{on + expires + "<Filter><Prefix>shop/</Prefix></Filter>", true},
		{on + expires + "<Prefix>shop/archive/c1/ab</Prefix>", true},
		{on + moves("DEEP_ARCHIVE"), true},
		{on + moves("GLACIER_IR"), false},
		{on + expires + "<Filter><Prefix>other/</Prefix></Filter>", false},
		{on + expires + "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>", false},
		{on + "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>", false},
		{"<Status>Disabled</Status>" + expires, false},
	} {
		var rule lifecycle.Rule
		err := xml.Unmarshal([]byte("<Rule>"+c.rule+"</Rule>"), &rule)
		if got := takesAway(&rule, "shop/archive/c1/"); got != c.want || err != nil {
			t.Errorf("%s: got %t, error %v", c.rule, got, err)
		}
	}
}
