package config

import "testing"

func TestTCPSetting(t *testing.T) {
	load := func(value string, environ ...string) (Remote, int) {
		p := parser{at: map[string]position{}, failed: map[string]bool{}, fromEnv: map[string]string{}, host: lanHost}
		p.file([]byte("cluster:\n  node_id: 1\n  remote:\n    bulk_kib_per_second: 64\n    tcp: " + value + "\n"))
		p.environment(environ)
		return p.cfg.Remote, len(p.faults)
	}
	for value, want := range map[string]Remote{
		"true": {64, true, 0}, "True": {64, true, 0}, `"true"`: {64, true, 0}, "false": {64, false, 0}, "9095": {64, true, 9095}, "65535": {64, true, 65535},
	} {
		got, faults := load(value)
		if got != want || faults > 0 {
			t.Errorf("%s: got %+v and %d faults, want %+v", value, got, faults, want)
		}
		if printed := (*tcpSetting)(&got).text(); got.TCP {
			if again, _ := load(printed); again != got {
				t.Errorf("%s is printed as %s", value, printed)
			}
		}
	}
	for _, value := range []string{"", "0", "-1", "65536", "09095", "0x50", "1.5", "on", "[true]", "{port: 1}", "host:9095"} {
		if got, faults := load(value); faults != 1 {
			t.Errorf("%q: got %+v and %d faults, want one", value, got, faults)
		}
	}
	if got, _ := load("9095", "RIVVEN_REMOTE_TCP=false"); got != (Remote{BulkRate: 64}) {
		t.Errorf("the variable has left %+v", got)
	}
}
