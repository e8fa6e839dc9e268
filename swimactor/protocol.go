package swimactor

import (
	"cmp"
	"reflect"

	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// completeProtocol returns the parameters that Config.Protocol stands for, and the names of the fields that were set in vain.
func completeProtocol(given swim.Config) (complete swim.Config, ignored []string) {
	given.ClusterID, given.Authority = "", nil // these come from Config
	if given.Validate() == nil {
		return given, nil // its zeros are meant, such as that of IndirectProbes
	}
	defaults := swim.DefaultLAN()
	fields := reflect.ValueOf(&given).Elem()
	if given.ProtocolPeriod == 0 && given.SuspectTimeout == 0 {
		for field, value := range fields.Fields() {
			if !value.IsZero() {
				ignored = append(ignored, field.Name)
			}
		}
		return defaults, ignored
	}
	defaults = defaults.WithProtocolPeriod(cmp.Or(given.ProtocolPeriod, defaults.ProtocolPeriod))
	defaults.JoinIntervalMax = max(defaults.JoinIntervalMax, given.JoinInterval)
	if given.JoinIntervalMax > 0 {
		defaults.JoinInterval = min(defaults.JoinInterval, given.JoinIntervalMax)
	}
	for field, value := range fields.Fields() {
		if value.IsZero() {
			value.Set(reflect.ValueOf(defaults).FieldByIndex(field.Index))
		}
	}
	return given, nil
}
