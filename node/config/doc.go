// Package config reads, checks and prints the configuration of a node. [Load] reads it from a YAML file and from
// environment variables; programs that embed a node can write a [Config] in Go instead. Apps need this package only to
// load or change settings themselves.
//
//	config.go        the settings, each with its meaning, limits and default
//	defaults.go      the default values, in one place
//	check.go         all rules that a configuration must satisfy
//	keys.go          the YAML keys and environment variables of the settings
//	yaml.go          the reader, which reports every fault with its line
//	address.go       lists of peers and advertised addresses
//	hosts.go         host names from a file, asked before the system's resolver
//	backup.go        the settings of backups on a schedule
//	tls.go           checks of the node's certificate
//
// To add a setting: add the field to [Config], its default to EnsureDefaults, its rule to Validate, and its key to the table in keys.go.
package config
