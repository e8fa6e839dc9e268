package routesuite

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/server"

	"github.com/hupe1980/rivven-cluster/testkit/versus/distance"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	restateProgram    = "restate-server"
	restatePartitions = 24
)

// describeRestate also reports whether its program is installed.
func describeRestate(service string) (runner.System, bool) {
	system := runner.System{Name: restateSystem, Modules: []string{"github.com/restatedev/sdk-go"}}
	if runner.FindProgram(restateProgram) == "" {
		system.Settings = "left out: " + restateProgram + " is not installed; npm has it in the package @restatedev/restate-server-linux-x64"
		return system, false
	}
	system.Version = func() string { return runner.VersionOf(restateProgram) }
	system.Settings = fmt.Sprintf("%s in a process of its own; three servers with all roles, %d partitions, replication 2, "+
		"the log synced as by default; journals are not retained; no telemetry, no TLS; in a network namespace with only loopback", service, restatePartitions)
	return system, true
}

// measureIsolated measures in a process that has only loopback, because Restate's server asks
// GitHub for its latest release, also without telemetry.
func measureIsolated(ctx context.Context, r runner.Round) (runner.Sample, error) {
	if r.Distance.IsFar() { // the run is isolated already, and a further namespace would have no delay
		return measure(ctx, r)
	}
	return runner.SampleOf(runner.StartIsolated(ctx, r, runner.Job(job{Isolated: &r})))
}

// runIsolated is the process of measureIsolated.
func runIsolated(ctx context.Context, r runner.Round) error {
	if err := runner.StartLoopback(); err != nil {
		return err
	}
	sample, err := measure(ctx, r)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(sample)
}

// The spare addresses of a job are those of the admin APIs, and then that of the service.
func (j job) restateAdmin() string { return j.Spare[j.Number] }

// restateService is near to every server, as if each had an instance of the service beside it.
func (j job) restateService() string {
	if j.IsFar {
		return distance.Near(j.Spare[servers])
	}
	return j.Spare[servers]
}

// startRestateService serves the virtual object and the workflow, which the servers call.
func startRestateService(j job) error {
	add := func(ctx restate.ObjectContext, amount int64) (int64, error) {
		number, err := restate.Get[int64](ctx, "number")
		if err != nil {
			return 0, err
		}
		restate.Set(ctx, "number", number+amount)
		return number + amount, nil
	}
	object := restate.NewObject("number", restate.WithJournalRetention(0)).Handler("add", restate.NewObjectHandler(add))
	handler, err := server.NewRestate().WithLogger(slog.DiscardHandler, true).Bind(object).Bind(restateWorkflow()).Handler()
	if err != nil {
		return err
	}
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	j.serve(&http.Server{Handler: handler, Protocols: &protocols})
	return nil
}

// startRestate is startServers for Restate: it starts the service and a server for each job.
func startRestate(ctx context.Context, r runner.Round, jobs []job) (ids []int, stop func(), err error) {
	ids, stopService, err := startServers(ctx, r, jobs[:1])
	var running []*exec.Cmd
	stop = func() {
		for _, c := range running {
			_ = c.Process.Kill() // its data is thrown away
			_ = c.Wait()
		}
		stopService()
	}
	if err != nil {
		return nil, stop, err
	}
	for _, j := range jobs {
		c, err := restateCommand(ctx, j)
		if err == nil {
			err = c.Start()
		}
		if err != nil {
			return nil, stop, err
		}
		running, ids = append(running, c), append(ids, c.Process.Pid)
	}
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	client, admin := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://"+jobs[0].restateAdmin()
	err = runner.Until(starting, func() error {
		_, err := fetch(starting, client, http.MethodPost, admin+"/deployments", fmt.Sprintf(`{"uri": "http://%s"}`, jobs[0].restateService()))
		return err
	})
	if err == nil {
		err = awaitLeaders(starting, func() ([]string, error) { return restateLeaders(starting, client, jobs[0].Members) })
	}
	return ids, stop, err
}

func restateCommand(ctx context.Context, j job) (*exec.Cmd, error) {
	name := fmt.Sprintf("restate%d", j.Number)
	config := fmt.Sprintf(`node-name = %[1]q
base-dir = %[2]q
auto-provision = %[3]t
default-num-partitions = %[4]d
default-replication = 2
disable-telemetry = true
log-filter = "error,octocrab=off" # its request to GitHub fails
listen-mode = "tcp"
bind-ip = "127.0.0.1"
advertised-host = "127.0.0.1"
bind-address = %[5]q
advertised-address = "http://%[5]s"

[metadata-client]
addresses = ["http://%[6]s"]

[admin]
bind-address = %[7]q
disable-web-ui = true

[ingress]
bind-address = %[8]q
`, name, j.Dir, j.Number == 0, restatePartitions, j.Members[j.Number],
		strings.Join(j.Members, `", "http://`), j.restateAdmin(), j.HTTP[j.Number])
	file := filepath.Join(j.Dir, name+".toml")
	c := exec.CommandContext(ctx, runner.FindProgram(restateProgram), "--no-logo", "--config-file", file)
	c.Env = []string{} // variables would take the place of these settings, or name a proxy
	c.Stderr = os.Stderr
	return c, os.WriteFile(file, []byte(config), 0o600)
}

// restateLeaders returns the leader of each partition, from the metrics of the servers.
func restateLeaders(ctx context.Context, client *http.Client, addresses []string) ([]string, error) {
	var leaders []string
	for _, address := range addresses {
		metrics, err := fetch(ctx, client, http.MethodGet, "http://"+address+"/metrics", "")
		if err != nil {
			return nil, err
		}
		if found := restateLed.FindSubmatch(metrics); found != nil {
			led, _ := strconv.Atoi(string(found[1])) // they are digits
			leaders = append(leaders, slices.Repeat([]string{address}, led)...)
		}
	}
	if len(leaders) != restatePartitions {
		return nil, fmt.Errorf("%d partitions have %d leaders", restatePartitions, len(leaders))
	}
	return leaders, nil
}

var restateLed = regexp.MustCompile(`(?m)^restate_num_active_partition_leaders\S* (\d{1,5})$`)
