package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
)

const envPrefix = "RIVVEN_"

var variableName = lazyregexp.New(`^[A-Z0-9_]{1,64}$`)

// foreignVariable matches "name=value" of the commands that ask a node, of this project's tests, and
// of what Kubernetes defines for each service whose name begins with "rivven".
var foreignVariable = regexp.MustCompile(`^RIVVEN_(SERVER|TOKEN|TOKEN_FILE|CA_FILE|LOCK_(NAME|TOKEN|LEASE)|REQUIRE_PROGRAMS|LONG_TESTS|E2E_\w+)=` +
	`|^\w+_(SERVICE_HOST=|SERVICE_PORT\w*=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)

var peersVariable = lazyregexp.New(`^\w{1,64}_(PEERS?|SEEDS|JOIN|INITIAL_CLUSTER)$`)

// envName returns the variable that overrides a key: RIVVEN_RAFT_PEERS for raft.peers.
func envName(key string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// environment applies the variables that name a key. Lists are separated by commas, tags are "name=value" pairs.
func (p *parser) environment(environ []string) {
	names := make([]string, len(settings))
	for i, s := range settings {
		names[i] = envName(s.key)
	}
	environ = slices.Clone(environ)
	slices.Sort(environ)
	var unknown []string
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(strings.ToUpper(name), envPrefix) || foreignVariable.MatchString(entry) {
			continue
		}
		i := slices.Index(names, name)
		if i < 0 {
			unknown = append(unknown, entry)
			continue
		}
		p.override(settings[i], name, value)
	}
	for _, entry := range unknown {
		name, value, _ := strings.Cut(entry, "=")
		p.unknownVariable(name, value, names)
	}
}

// unknownVariable refuses a misspelled variable, and one without which the node would form a cluster
// of its own. Others may belong to an app or a script, and cause a warning. So does RIVVEN_LOG_DIR, which
// scripts could use before logs.dir existed.
func (p *parser) unknownVariable(name, value string, known []string) {
	upper := strings.ToUpper(name)
	near := closest(upper, known)
	alone := len(p.cfg.Peers)+len(p.cfg.Gossip.KnownPeers) == 0
	switch {
	case near != "" && near != envName("logs.dir") && editDistance(name, near) <= 2 && variableName().MatchString(name):
		p.envFault("", name, "unknown variable; did you mean %s?", near)
	case value == "":
	case alone && peersVariable().MatchString(upper):
		p.envFault("", name, "unknown variable, and without peers the node would form a cluster of its own; did you mean %s?", envName("raft.peers"))
	default:
		warning := fmt.Sprintf("variable %s is no setting and has no effect", shortQuote(name))
		end := "_" + strings.TrimPrefix(upper, envPrefix)
		if i := slices.IndexFunc(known, func(k string) bool { return strings.HasSuffix(k, end) }); i >= 0 {
			near = known[i]
		}
		if near != "" {
			warning += fmt.Sprintf("; did you mean %s?", near)
		}
		p.cfg.unknownVariables = append(p.cfg.unknownVariables, warning)
	}
}

func (p *parser) envFault(key, variable, format string, args ...any) {
	p.failed[key] = true
	if len(p.faults) == maxFaults {
		p.dropped++
		return
	}
	p.faults = append(p.faults, &Fault{Key: key, Source: variable, Message: fmt.Sprintf(format, args...), at: afterFile})
}

func (p *parser) override(s setting, variable, value string) {
	if value == "" {
		return
	}
	p.fromEnv[s.key] = variable
	switch field := s.field(&p.cfg).(type) {
	case *[]string:
		*field = splitList(value)
	case *map[string]string:
		tags := map[string]string{}
		for _, pair := range splitList(value) {
			k, v, ok := strings.Cut(pair, "=")
			if !ok {
				p.envFault(s.key, variable, "%s is not name=value", shortQuote(pair))
				continue
			}
			if before, ok := tags[k]; ok && before != v {
				p.envFault(s.key, variable, "tag %s is given twice", shortQuote(k))
			}
			tags[k] = v
		}
		*field = nil
		if len(tags) > 0 {
			*field = tags
		}
	default:
		if err := setScalar(field, value, p.host); err != nil {
			p.envFault(s.key, variable, "%v", err)
		}
	}
}

func splitList(s string) []string {
	var out []string
	for item := range strings.SplitSeq(s, ",") {
		if item = strings.TrimSpace(item); item != "" {
			out = append(out, item)
		}
	}
	return out
}
