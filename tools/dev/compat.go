package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

const (
	compatPackage = "test/integration/crd"
	// ratchetingMinor is the first Kubernetes minor version that enables CRD validation ratcheting.
	ratchetingMinor = 30
)

// compat installs each chart on every prebuilt Kubernetes version that it supports and runs the CRD tests there.
func compat(ctx context.Context, r *repo, args []string) error {
	flags := flag.NewFlagSet("compat", flag.ContinueOnError)
	oldest := flags.Bool("oldest", false, "check each chart only on its minimum Kubernetes version")
	if err := parse(flags, args); err != nil {
		return err
	}
	matrix, err := r.compatMatrix(*oldest)
	if err != nil {
		return err
	}
	binary := r.path("out", "compat.test")
	err = r.run(ctx, compatPackage, "go", "test", "-vet=off", "-tags=integration", "-c", "-o", binary)
	if err != nil {
		return err
	}
	var failures []error
	for _, version := range slices.Sorted(maps.Keys(matrix)) {
		failures = append(failures, r.checkCompat(ctx, binary, version, matrix[version]))
	}
	if !*oldest {
		failures = append(failures, r.checkConversion(ctx, toolbox.PrebuiltKubernetes[0]))
	}
	return errors.Join(failures...)
}

// checkConversion tests GarageCluster v1beta1, which needs a running operator, on one Kubernetes version.
func (r *repo) checkConversion(ctx context.Context, version string) error {
	env, err := r.kubeEnv(ctx, version)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-vet=off", "-tags=integration", "-run=^TestGarageV1beta1$")
	cmd.Dir = r.path("test/integration/chart")
	cmd.Env = slices.Concat(os.Environ(), env, []string{"HOLDFAST_COMPAT=garage", "HOLDFAST_FULL=1"})
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("testing GarageCluster v1beta1 on Kubernetes %s: %w\n%s", version, err, out)
	}
	r.printf("ok  Kubernetes %s  GarageCluster v1beta1", version)
	return nil
}

// compatMatrix returns the systems to test on each Kubernetes version, based on the charts' kubeVersion.
func (r *repo) compatMatrix(oldestOnly bool) (map[string][]string, error) {
	constraint := regexp.MustCompile(`(?m)^kubeVersion: ">=(1\.\d+\.)`)
	matrix := map[string][]string{}
	for _, chart := range slices.Sorted(maps.Keys(groupsOfCharts)) {
		metadata, err := os.ReadFile(r.path(chart, "Chart.yaml"))
		if err != nil {
			return nil, err
		}
		minimum := constraint.FindSubmatch(metadata)
		first := slices.IndexFunc(toolbox.PrebuiltKubernetes, func(version string) bool {
			return minimum != nil && strings.HasPrefix(version, string(minimum[1]))
		})
		if first < 0 {
			return nil, fmt.Errorf("%s: kubeVersion must start at one of %v", chart, toolbox.PrebuiltKubernetes)
		}
		versions := toolbox.PrebuiltKubernetes[first:]
		if oldestOnly {
			versions = versions[:1]
		}
		for _, version := range versions {
			matrix[version] = append(matrix[version], strings.TrimPrefix(chart, "charts/holdfast-"))
		}
	}
	return matrix, nil
}

// checkCompat runs TestSamples, TestNamespaceGuard and the tests named Test<System>... on one Kubernetes version.
func (r *repo) checkCompat(ctx context.Context, binary, version string, systems []string) error {
	env, err := r.kubeEnv(ctx, version)
	if err != nil {
		return err
	}
	tests := "(?i)^Test(Samples|NamespaceGuard|" + strings.Join(systems, "|") + ")"
	args := []string{"-test.v", "-test.timeout=10m", "-test.run=" + tests}
	if minor, err := strconv.Atoi(strings.Split(version, ".")[1]); err == nil && minor < ratchetingMinor {
		args = append(args, "-test.skip=Ratchet$")
	}
	list := strings.Join(systems, ",")
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = r.path(compatPackage)
	cmd.Env = slices.Concat(os.Environ(), env, []string{"HOLDFAST_COMPAT=" + list})
	started := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.printf("%s", regexp.MustCompile(`(?m)^ *(=== |--- PASS).*\n`).ReplaceAll(out, nil))
		return fmt.Errorf("testing %s on Kubernetes %s: %w", list, version, err)
	}
	r.printf("ok  Kubernetes %s  %-12s %d tests in %s",
		version, list, strings.Count(string(out), "--- PASS"), time.Since(started).Round(time.Second))
	return nil
}
