package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestFaultsOfKafkasListeners(t *testing.T) {
	const local = "127.0.0.1:9092"
	for want, server := range map[string]Kafka{
		"<nil> []": {Bind: local, SecondBind: "127.0.0.1:19092", SecondAdvertise: "kafka.test:9092"},

		`kafka.bind_address ":9092" is not loopback`:         {Bind: ":9092"},
		`kafka.second_bind_address ":19092" is not loopback`: {Bind: local, SecondBind: ":19092"},
		"is kafka.bind_address as well":                      {Bind: local, SecondBind: local},
		"of the admin API as well":                           {Bind: local, SecondBind: "127.0.0.1:9094"},
		"needs kafka.bind_address":                           {SecondBind: local},
		"needs kafka.second_bind_address":                    {Bind: local, SecondAdvertise: "kafka.test:9092"},
		"names no host":                                      {Bind: local, SecondBind: "127.0.0.1:19092", SecondAdvertise: "0.0.0.0:9092"},
		"because kafka.tls_cert is set":                      {Bind: local, Cert: "kafka.pem"},
		"because kafka.tls_key is set":                       {Bind: local, Key: "kafka.key"},
		"not expanded":                                       {Bind: local, Cert: "~/kafka.pem", Key: "kafka.key"},
		"<nil> [kafka.tls_cert has no effect":                {Bind: local, Cert: "kafka.pem", Key: "kafka.key"},
	} {
		c := Config{ID: 1, Kafka: server}
		c.ensureDefaults(lanHost)
		if got := fmt.Sprint(c.Validate(), c.Warnings()); !strings.Contains(got, want) {
			t.Errorf("%+v: got %s, want %s", server, got, want)
		}
	}
}
