package spelling

import (
	"testing"
	"time"
)

func TestTimesAreReadOrRefused(t *testing.T) {
	now := time.Date(2026, time.March, 8, 0, 0, 0, 0, time.UTC)
	for _, text := range []string{"2026-03-01", "2026-03-01T00:00:00Z", "2026-03-01 01:00+01:00", "2026-03-01t00:00:00.0z", "7d", "6.5d11h60m", " 168h", "1w", "0.5W3D12H"} {
		if got, err := Time(text, now); !got.Equal(now.AddDate(0, 0, -7)) {
			t.Errorf("%q is read as %v: %v", text, got, err)
		}
	}
	for _, text := range []string{"", "7", "d", "-7d", "1d-1h", "1d5", "1h1d", "999999d", "2026-03-01T00:00:00", "01.03.2026", "2026-02-30"} {
		if got, err := Time(text, now); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

func TestOnlyATimeOfDayWithoutAZoneIsLocal(t *testing.T) {
	now := time.Date(2026, time.March, 8, 2, 0, 0, 0, time.FixedZone("", 2*3600))
	for _, text := range []string{"2026-03-01 02:00:00", "2026-03-01T02:00", "2026-03-01", "2026-03-01 00:00Z", "1w"} {
		if got, err := LocalTime(text, now); !got.Equal(now.AddDate(0, 0, -7)) {
			t.Errorf("%q is read as %v: %v", text, got, err)
		}
	}
}

func FuzzDuration(f *testing.F) {
	f.Add("-1.5d3h")
	f.Add("90s")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Duration(text)
		if want, refused := time.ParseDuration(text); refused == nil && (got != want || err != nil) {
			t.Errorf("%q is read as %v, and by Go as %v: %v", text, got, want, err)
		}
	})
}
