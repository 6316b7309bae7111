package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// goals are upper bounds, keyed by benchmark and unit. docs/benchmarks.md explains them.
var goals = map[string]float64{
	"Verdict verdict/decoding":               1.5,
	"UnderLoad/restart whole/servers":        1.2,
	"UnderLoad/restart gap-p99-ms-worst":     1000,
	"UnderLoad/restart gap-longest-ms-worst": 2000,
	"UnderLoad/kill gap-longest-ms-worst":    15_000,
	"VerifyGarage minutes":                   15,
	"GarageSize/100000 restart/smaller":      1.5,
	"GarageSize/100000 operator/smaller":     1.1,
	"GarageSize/100000 queued-percent":       1,
	"AtRest/1 writes/min":                    0,
	"AtRest/50 writes/min":                   0,
	"AtRest/500 writes/min":                  0,
	"AtRest/500 peak-MiB":                    256, // half the chart's limit
	"AtRest/restarted peak-MiB":              256,
	"UnderLoad/freeze gap-longest-ms-worst":  15_000,
	"ManyClients/short s/server":             30,
	"ManyClients/short gap-p99-ms":           1000, // as for UnderLoad/restart
	"ManyClients/short gap-longest-ms":       2000,
	"ManyClients/default gap-p99-ms":         1000,
	"ManyClients/default gap-longest-ms":     2000,
	"BalancePlan plan-ms":                    1000,
	"BalancePlan large/small":                15,
	"UserRevocation pushes":                  5,
	"UserRevocation disconnect-p99-s":        2,
	"FirstPut ours-s-worst":                  3,
	"ImageChange whole/servers":              1.2,
	"Drain beyond-s":                         180,
	"FullyReplicated after-drain-s":          120,
	"FullyReplicated after-recovery-s":       120,
	"GarageAtRest/1 writes/min":              0,
	"GarageAtRest/5 writes/min":              0,
	"GarageAtRest/105 writes/min":            0,
	"GarageAtRest/105 peak-MiB":              256, // the chart's limit
	"Pool/16 calls/member":                   5,
	"Pool/64 calls/member":                   5,
	"Pool/255 calls/member":                  5,
	"Pool/255 writes":                        0,
	"Pool/255 heartbeat-reconciles":          0,
	"Pool/255 reads":                         3,
	"Pool/255 cpu-s":                         2,
	"Pool/255 peak-MiB":                      179, // 70% of the chart's limit
	"HostileGarage revoked-s":                10,
	"HostileAuth revoked-s":                  10,
	"Drift calls/drift-period":               300,
	"Kubelets/3 idle-s/node":                 25,
	"Kubelets/3 idle/loaded":                 1.2,
	"Kubelets/6 idle-s/node":                 25,
	"Kubelets/6 idle/loaded":                 1.2,
	"Kubelets/evict next-s-worst":            60,
	"Kubelets/power default-small-s":         45,
	"Kubelets/power default-upload-s":        45,
	"Kubelets/power catch-up-s":              300,
	"Kubelets/power tcpRetries-small-s":      20,
	"Kubelets/power tcpRetries-upload-s":     20,
	"CRD/GarageCluster bytes":                262_144,
	"CRD/GarageNode bytes":                   262_144,

	"BackupStream time/stock":                1.25, // 0.8 times the throughput
	"BackupStream backup-MiB":                256,
	"BackupStream verify-MiB":                256,
	"BackupStream restore-MiB":               256,
	"BackupBusyKeys time/stock":              2,
	"BackupBusyKeys put/stock":               3,
	"BackupBusyKeys backup-MiB":              256,
	"BackupBusyKeys verify-MiB":              256,
	"BackupBusyKeys restore-MiB":             256,
	"BackupGaps backup-MiB":                  256,
	"BackupGaps verify-MiB":                  256,
	"BackupGaps restore-MiB":                 256,
	"BackupConsumers backup-MiB":             256,
	"BackupConsumers verify-MiB":             256,
	"BackupConsumers restore-MiB":            256,
	"BackupBucket/small time/stock":          1.25,
	"BackupBucket/small backup-MiB":          256,
	"BackupBucket/small verify-MiB":          256,
	"BackupBucket/small restore-MiB":         256,
	"BackupBucket/small unchanged-MiB":       256,
	"BackupBucket/small prune-MiB":           256,
	"BackupBucket/small unchanged-downloads": 0,
	"BackupBucket/large time/stock":          1.25,
	"BackupBucket/large backup-MiB":          256,
	"BackupBucket/large verify-MiB":          256,
	"BackupBucket/large restore-MiB":         256,

	"RestoreStream time/stock":            1.25,
	"RestoreStream restore-MiB":           256,
	"RestoreObjects/alike time/stock":     1.25,
	"RestoreObjects/alike restore-MiB":    256,
	"RestoreObjects/metadata time/stock":  1.25,
	"RestoreObjects/metadata restore-MiB": 256,
	"RestoreSelection large/small":        2,
	"RestoreSelection restore-MiB":        256,

	"BackupIncrement stored/stock":              0.02,
	"BackupIncrement read/stock":                0.05,
	"BackupIncrement time/stock":                0.2,
	"RestoreIncrements time/full":               1.25,
	"RestoreUnreplicated/cluster time/stock":    2,
	"RestoreUnreplicated/standalone time/stock": 2,
	"BackupDistantObjects time/stock":           0.75,
	"RepeatedCopy time/stock":                   1.5,
	"LongHistory time/second":                   1.5,
	"LongHistory MiB":                           256,

	"Speed/Tenants/large/create peak-MiB":         76,
	"Speed/Installation/large/steady kube-writes": 0,

	"Large/nats oom-kills":         0,
	"Large/nats no-endpoint-s":     0,
	"Large/nats false-alarms":      0,
	"Large/nats lost":              0,
	"Large/nats failed-scrapes":    0,
	"Large/nats scrape/timeout":    0.5,
	"Large/nats cpu/bare":          1.05,
	"Large/nats rollout/servers":   1.5,
	"Large/nats copy/stock":        2,
	"Large/nats put/stock":         3,
	"Large/garage oom-kills":       0,
	"Large/garage no-endpoint-s":   0,
	"Large/garage false-alarms":    0,
	"Large/garage lost":            0,
	"Large/garage failed-scrapes":  0,
	"Large/garage scrape/timeout":  0.5,
	"Large/garage cpu/bare":        1.05,
	"Large/garage rollout/servers": 1.5,

	"Plan/all time/kubectl":           1.5,
	"Plan/all requests/kubectl":       1.5,
	"Plan/adoptions time/kubectl":     1.5,
	"Plan/adoptions requests/kubectl": 1.5,

	"NATSScrub time/read":      2,
	"NATSScrub heap-MiB":       64,
	"NATSScrub publish-loss-%": 10,

	"NATSReplace replace/readmission": 2.3,
	"NATSRemovalScans all/one":        1.2,
	"NATSRepair healthy-s":            210,
}

// unitGoals apply to every benchmark that reports the unit. requests/usual compares a size with a tenth of it.
var unitGoals = map[string]float64{
	"requests/usual": 12, "time/garage": 0.15, "time/fastest": 1.25, "p99/calm": 3, "failed-requests": 0,
}

// onKubelets matches the names of the benchmarks in test/e2e, which start a local Kubernetes cluster.
var onKubelets = regexp.MustCompile(`^(Kubelets|Large)/`)

// benchCommand runs the benchmarks and prints one metric per line. A missed goal is not an error, because timings
// depend on the host.
func benchCommand(ctx context.Context, r *repo, args []string) error {
	set := flag.NewFlagSet("bench", flag.ContinueOnError)
	pattern := set.String("run", ".", "only benchmarks that match this pattern")
	if err := parse(set, args); err != nil {
		return err
	}
	packages, err := r.benchPackages()
	if err != nil {
		return err
	}
	env, err := r.integrationEnv(ctx, benchServers(*pattern))
	if err != nil {
		return err
	}
	begin := time.Now()
	left := maps.Clone(goals)
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		r.printf("skipping the Kubelets and Large benchmarks, which need root on Linux")
		packages = slices.DeleteFunc(packages, func(at string) bool { return strings.HasPrefix(at, "test/e2e/") })
		maps.DeleteFunc(left, func(name string, _ float64) bool { return onKubelets.MatchString(name) })
	}
	for _, at := range packages {
		if err := r.bench(ctx, at, *pattern, env, left); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
	}
	r.printf("took %s", time.Since(begin).Round(time.Second))
	if missing := slices.Sorted(maps.Keys(left)); *pattern == "." && len(missing) > 0 {
		return fmt.Errorf("goals without a metric: %s", strings.Join(missing, ", "))
	}
	return nil
}

// benchServers returns the servers for the benchmarks that match pattern. Only ImageChange needs an older Garage, and
// only a few benchmarks need the stock backup tools. Both take several minutes to compile.
func benchServers(pattern string) servers {
	s := sourceServers(true, "")
	top, _, _ := strings.Cut(pattern, "/")
	selects := func(name string) bool {
		matches, _ := regexp.MatchString(top, "Benchmark"+name) // go test reports a bad pattern
		return matches
	}
	if !selects("ImageChange") {
		s.garage = s.garage[len(s.garage)-1:]
	}
	s.rclone = slices.ContainsFunc([]string{
		"BackupStream", "BackupBucket", "BackupBusyKeys", "BackupIncrement", "RestoreUnreplicated",
	}, selects)
	s.natsTools = s.rclone || selects("Large") || selects("RestoreStream")
	s.rclone = s.rclone || selects("RestoreObjects") || selects("RestoreStream")
	s.rclone = s.rclone || selects("BackupDistantObjects") || selects("RepeatedCopy")
	s.rclone = s.rclone || (selects("Speed") && selectsScenario(pattern, "Copy"))
	return s
}

// selectsScenario reports whether the second level of a pattern matches the name.
func selectsScenario(pattern, name string) bool {
	_, rest, _ := strings.Cut(pattern, "/")
	second, _, _ := strings.Cut(rest, "/")
	matches, _ := regexp.MatchString(second, name)
	return matches
}

var declaresBenchmark = regexp.MustCompile(`(?m)^func Benchmark`)

// benchPackages returns the directories that contain benchmarks.
func (r *repo) benchPackages() ([]string, error) {
	var found []string
	err := r.goFiles(func(path string) error {
		if !strings.HasSuffix(path, "_test.go") || slices.Contains(found, filepath.Dir(path)) {
			return nil
		}
		content, err := os.ReadFile(r.path(path))
		if declaresBenchmark.Match(content) {
			found = append(found, filepath.Dir(path))
		}
		return err
	})
	return found, err
}

// bench runs each benchmark of a directory once; the benchmarks repeat their own measurements. It deletes the reported
// metrics from left.
func (r *repo) bench(ctx context.Context, folder, pattern string, env []string, left map[string]float64) error {
	cmd := r.goCommand(ctx, r.path(folder), env, "test", "-tags="+allTags, "-run=^$", "-bench="+pattern,
		"-benchtime=1x", "-vet=off", "-timeout=60m", ".")
	stream, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	rest, readErr := r.printMetrics(stream, left)
	err = cmd.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		fmt.Fprint(r.out, rest)
	}
	return errors.Join(readErr, err)
}

// printMetrics prints the metrics in a benchmark's output and returns the remaining lines.
func (r *repo) printMetrics(stream io.Reader, left map[string]float64) (rest string, err error) {
	var others bytes.Buffer
	lines := bufio.NewScanner(stream)
	for lines.Scan() {
		found := parseMetrics(lines.Text())
		if len(found) == 0 {
			fmt.Fprintln(&others, lines.Text())
		}
		for _, f := range found {
			r.printf("%s", f)
			delete(left, f.name())
		}
	}
	return others.String(), lines.Err()
}

// A metric is one number that a benchmark reports.
type metric struct {
	benchmark, unit string
	value           float64
}

func (f metric) name() string { return f.benchmark + " " + f.unit }

// String formats the metric and its goal as a table row.
func (f metric) String() string {
	line := fmt.Sprintf("%-20s %-28s %10.4g", f.benchmark, f.unit, f.value)
	goal, has := goals[f.name()]
	if !has {
		goal, has = unitGoals[f.unit]
	}
	switch {
	case !has:
		return line
	case f.value > goal:
		return fmt.Sprintf("%s   goal %g, NOT MET", line, goal)
	}
	return fmt.Sprintf("%s   goal %g, met", line, goal)
}

var processors = regexp.MustCompile(`-\d+$`)

// parseMetrics parses a line such as "BenchmarkX/y-2 1 12 ns/op 3 apples". It ignores ns/op.
func parseMetrics(line string) []metric {
	words := strings.Fields(line)
	if len(words) < 4 || !strings.HasPrefix(words[0], "Benchmark") {
		return nil
	}
	name := strings.TrimPrefix(processors.ReplaceAllString(words[0], ""), "Benchmark")
	var found []metric
	for pair := range slices.Chunk(words[2:], 2) {
		value, err := strconv.ParseFloat(pair[0], 64)
		if err == nil && len(pair) == 2 && pair[1] != "ns/op" {
			found = append(found, metric{benchmark: name, unit: pair[1], value: value})
		}
	}
	return found
}
