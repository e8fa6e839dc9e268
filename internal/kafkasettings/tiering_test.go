package kafkasettings

import (
	"strings"
	"testing"
)

func TestLocalLimitsNeedKafkasSwitch(t *testing.T) {
	for given, want := range map[string]string{
		"local.retention.ms=60000":                            "|",
		"remote.storage.enable=true":                          "|",
		"local.retention.ms=60000 remote.storage.enable=true": "1m0s|",
		"remote.storage.enable=true local.retention.ms=60000": "1m0s|",
		"remote.storage.enable=true local.retention.ms=-2":    "|",

		"local.retention.bytes=1 local.retention.ms=0 remote.storage.enable=true":           "1s|1024B",
		"remote.storage.enable=true local.retention.bytes=5000 remote.storage.enable=false": "|",
	} {
		c, values := New(3).Change(), map[string]string{}
		for setting := range strings.FieldsSeq(given) {
			name, value, _ := strings.Cut(setting, "=")
			values[name] = value
			if err := c.Set(Named(name), value); err != nil {
				t.Fatal(err)
			}
		}
		if got := c.Settings[LocalAgeKey] + "|" + c.Settings[LocalBytesKey]; got != want {
			t.Errorf("%s gives %q, want %q", given, got, want)
		}
		for name, value := range values {
			if got, _ := c.Get(Named(name)); got != value && values[remoteStorage] != "false" {
				t.Errorf("after %s, %s reads %q", given, name, got)
			}
		}
	}
}

func TestClientsSeeOurLocalLimits(t *testing.T) {
	c := Topic{Settings: map[string]string{LocalAgeKey: "2h"}}.Change()
	if got, _ := c.Get(Named(localRetentionMs)); got != "7200000" {
		t.Errorf("the limit reads %q", got)
	}
	c.Reset(Named(localRetentionMs))
	if got, _ := c.Get(Named(remoteStorage)); got != "true" || c.HasLocalLimit() {
		t.Errorf("without the limit, the settings are %v", c.Settings)
	}
}
