package offline

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"go.yaml.in/yaml/v4"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/saved"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/s3"
)

func (a program) config() *cobra.Command {
	return command.Group("config", "Check and print configuration files", a.configCheck(), a.configPrint())
}

func (a program) configCheck() *cobra.Command {
	var testBackup bool
	c := &cobra.Command{
		Use: "check FILE", Short: "Report every fault of a configuration file and of RIVVEN_ variables", Args: cobra.ExactArgs(1),
		Long: "Report every fault of a configuration file, of RIVVEN_ variables, and of the node's certificate and token file. A file that is not on\nthis machine is a warning: the node does not start without it.",
		RunE: func(c *cobra.Command, args []string) error {
			cfg, err := config.Load(args[0])
			if err != nil {
				return command.Usage("%w", err)
			}
			kafkaCert, kafkaErr := kafkalink.OpenCertificate(cfg, zap.NewNop())
			warnings := slices.Concat([]string{}, cfg.Warnings(), cfg.TLSWarnings(time.Now()), kafkaCert.Warnings(time.Now()))
			_, err = node.Props(cfg, node.WithBuckets(s3.Open)) // the node's own tags must fit beside the configured ones
			faults := []error{err}
			for _, err := range []error{cfg.CheckTLSFiles(time.Now()), checkTokenFile(cfg), kafkaErr, checkKafkaHosts(cfg)} {
				if errors.Is(err, fs.ErrNotExist) { // the file may be checked on another machine than the node's
					warnings = append(warnings, err.Error())
				} else {
					faults = append(faults, err)
				}
			}
			if err := errors.Join(faults...); err != nil {
				return command.Usage("%w", err)
			}
			if testBackup {
				if err := checkDestination(c.Context(), cfg.Backup.To); err != nil {
					return err
				}
			}
			result := struct {
				File     string   `json:"file"`
				NodeID   uint64   `json:"node_id"`
				Warnings []string `json:"warnings"`
			}{args[0], cfg.ID, warnings}
			return a.Print(result, func(b *bytes.Buffer) {
				for _, w := range warnings {
					fmt.Fprintf(b, "warning: %s\n", w)
				}
				fmt.Fprintf(b, "%s is a valid configuration of node %d\n", args[0], cfg.ID)
				if testBackup {
					fmt.Fprintf(b, "backups can be written to %s, listed, read and deleted\n", cfg.Backup.To)
				}
			})
		},
	}
	c.Flags().BoolVar(&testBackup, "backup", false, "also write, list, read and delete a small object at backup.to")
	return c
}

func checkDestination(ctx context.Context, destination string) error {
	if destination == "" {
		return command.Usage("backup.to is not set, so the node takes no backups")
	}
	b, err := saved.OpenBucket(destination)
	if err != nil {
		return err
	}
	if err := bucket.Check(ctx, b, rand.Text()); err != nil {
		return fmt.Errorf("backup.to: %w", err)
	}
	return nil
}

func (a program) configPrint() *cobra.Command {
	var defaults bool
	c := &cobra.Command{
		Use: "print [FILE]", Short: "Print the configuration in force, as YAML", Args: cobra.MaximumNArgs(1),
		Long: "Print the configuration that FILE, the RIVVEN_ variables and the defaults make, as YAML; without FILE that of the\nvariables alone. With --defaults print every key with its meaning and its default.",
		RunE: func(_ *cobra.Command, args []string) error {
			var b bytes.Buffer
			if defaults {
				if len(args) > 0 {
					return command.Usage("give either FILE or --defaults")
				}
				if err := config.PrintDefaults(&b); err != nil {
					return err
				}
			} else {
				cfg, err := config.Load(command.First(args))
				if err != nil {
					return command.Usage("%w", err)
				}
				if err := config.Print(&b, cfg); err != nil {
					return err
				}
			}
			if a.Output == command.FormatJSON {
				var settings map[string]any
				if err := yaml.Load(b.Bytes(), &settings); err != nil {
					return err
				}
				return a.Print(settings, nil)
			}
			_, err := a.Out.Write(b.Bytes())
			return err
		},
	}
	c.Flags().BoolVar(&defaults, "defaults", false, "every key with its meaning and its default")
	return c
}

// checkKafkaHosts checks the names in the certificate that Kafka's clients get.
func checkKafkaHosts(cfg config.Config) error {
	file := cmp.Or(cfg.Kafka.Cert, cfg.TLS.Cert)
	pair, err := keyfile.LoadPair(file, cmp.Or(cfg.Kafka.Key, cfg.TLS.Key))
	if err != nil {
		return nil //nolint:nilerr // the checks of the files report it
	}
	if err := kafkalink.CheckHosts(cfg, pair.Leaf); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

func checkTokenFile(cfg config.Config) error {
	if cfg.Admin.TokenFile == "" || cfg.Admin.Bind == config.AdminOff && cfg.Admin.HealthBind == "" && cfg.Kafka.Bind == "" {
		return nil
	}
	if _, err := access.OpenTokens(cfg.Admin.TokenFile, zap.NewNop()); err != nil {
		return fmt.Errorf("admin.token_file: %w", err)
	}
	if _, err := oauth.ReadRoots(cfg.Admin.OAuthCA); err != nil {
		return fmt.Errorf("admin.oauth_ca: %w", err)
	}
	return nil
}
