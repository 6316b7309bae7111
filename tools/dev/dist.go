package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	releasePlatforms    = "linux/amd64,linux/arm64"
	uninstallFile       = "uninstall.yaml"
	schemasArchive      = "schemas.tgz"
	placeholderRegistry = "registry.example.com/holdfast"
)

// distOptions are the settings shared by dist and release.
type distOptions struct {
	releaseOptions
	out, pluginPlatforms, repositoryURL string
}

func (r *repo) parseDist(command string, args []string) (distOptions, error) {
	set := flag.NewFlagSet(command, flag.ContinueOnError)
	out := set.String("out", r.path("out", "dist"), "absolute path of the output directory")
	pluginPlatforms := set.String("plugin-platforms", "", "comma-separated platforms of the kubectl plugin")
	repositoryURL := set.String("repository-url", "", "GitHub repository that publishes the release")
	o, err := parseRelease(set, args)

	return distOptions{
		releaseOptions:  o,
		out:             *out,
		pluginPlatforms: *pluginPlatforms,
		repositoryURL:   cmp.Or(strings.TrimSuffix(*repositoryURL, "/"), "https://"+rootModule),
	}, err
}

func (o distOptions) chartArchive(op operator) string {
	return filepath.Join(o.out, op.system, op.chart()+"-"+o.version+".tgz")
}

func (o distOptions) chartRegistry() string { return o.registry + "/charts" }

func (o distOptions) chartRepository(op operator) string { return o.chartRegistry() + "/" + op.chart() }

// dist writes the files of a release that need no registry.
func dist(ctx context.Context, r *repo, args []string) error {
	o, err := r.parseDist("dist", args)
	if err != nil {
		return err
	}
	o.registry = cmp.Or(o.registry, placeholderRegistry)

	for _, op := range o.operators {
		if err := r.writeChart(ctx, op, o, nil); err != nil {
			return err
		}
	}
	r.printf("The files refer to images in %s, which only make release pushes.", o.registry)

	return r.writeClientFiles(ctx, o)
}

// writeClientFiles writes the kubectl plugin to out/dist/plugin, and the JSON schemas to out/dist/schemas.
func (r *repo) writeClientFiles(ctx context.Context, o distOptions) error {
	err := r.packagePlugin(ctx, filepath.Join(o.out, "plugin"), o.version, o.pluginPlatforms, o.repositoryURL)
	if err != nil {
		return err
	}

	if err := r.writeSchemas(filepath.Join(o.out, "schemas")); err != nil {
		return err
	}
	r.printf("Wrote %s", filepath.Join(o.out, "schemas"))
	return r.run(ctx, ".", "tar", "-czf", filepath.Join(o.out, schemasArchive), "-C", o.out, "schemas")
}

// writeChart writes the packaged chart and its plain manifests to out/dist/<system>. images is nil if none were built.
func (r *repo) writeChart(ctx context.Context, op operator, o distOptions, images imageSet) error {
	archive := o.chartArchive(op)
	dir := filepath.Dir(archive)

	helm, err := r.box.Program(ctx, "helm", "helm")
	if err != nil {
		return err
	}
	staged, err := os.MkdirTemp("", "holdfast-chart-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staged)
	if err := stageChart(r.path("charts", op.chart()), staged, o.registry, op.controllers); err != nil {
		return err
	}

	var imageFlags []string
	if images != nil {
		imageFlags = images.helmFlags(op)
		if err := writeChecksums(filepath.Join(staged, imageDigestsFile), images.digests()); err != nil {
			return err
		}
	}
	if err := r.run(ctx, ".", helm, "lint", "--strict", "--quiet", staged); err != nil {
		return err
	}

	err = r.run(ctx, ".", helm, "package", staged, "-d", dir, "--version", o.version, "--app-version", o.version)
	if err != nil {
		return err
	}

	for _, m := range plainManifests(op, o.namespace) {
		args := append([]string{
			"template", op.chart(), archive, "--namespace", o.namespace, "--kube-version", m.kubernetes, "--no-hooks",
		}, imageFlags...)
		if op.hasCRDs() {
			args = append(args, fmt.Sprintf("--set=crds.install=%t", m.crds))
		}
		args = append(args, op.manifestFlags...)

		text, err := stdoutOf(exec.CommandContext(ctx, helm, args...))
		if err != nil {
			return err
		}
		if m.file == uninstallFile {
			text = withoutKept(text)
		}
		file := filepath.Join(dir, m.file)
		if err := os.WriteFile(file, []byte(m.header+helmLines.ReplaceAllString(text+"\n", "")), 0o644); err != nil {
			return err
		}
		fmt.Fprintln(r.out, "Wrote", file)
	}
	return nil
}

// stageChart copies a chart and sets its default image repositories, so that the package installs without values.
func stageChart(from, to, registry string, controllers []controller) error {
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	file := filepath.Join(to, "values.yaml")

	values, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	for _, c := range controllers {
		// Match the first empty repository in the indented block below the controller's key.
		unset := regexp.MustCompile(`(?m)(^` + c.valuesKey + `:\n(?:(?: .*)?\n)*? +repository: )""`)
		if !unset.Match(values) {
			return fmt.Errorf("%s/values.yaml has no empty image repository under %s", from, c.valuesKey)
		}
		values = unset.ReplaceAll(values, fmt.Appendf(nil, "${1}%q", registry+"/"+c.binary))
	}
	return os.WriteFile(file, values, 0o644)
}

// withoutKept removes the objects that helm uninstall would keep, such as the namespace guard.
func withoutKept(manifests string) string {
	const separator = "\n---\n"
	isKept := func(object string) bool { return strings.Contains(object, "helm.sh/resource-policy: keep") }
	return strings.Join(slices.DeleteFunc(strings.Split(manifests, separator), isKept), separator)
}

// helmLines matches the comments and labels that would wrongly attribute a plain manifest to Helm.
var helmLines = regexp.MustCompile(
	`(?m)^(# Source: .*| +helm\.sh/chart: .*| +app\.kubernetes\.io/managed-by: "?Helm"?)\n`)

// A plainManifest is a chart rendered for use with kubectl.
type plainManifest struct {
	file, header string
	// kubernetes is the oldest version that must accept the manifest. The chart omits newer kinds and fields.
	kubernetes string
	crds       bool
}

func plainManifests(op operator, namespace string) []plainManifest {
	const servesPolicies = "1.30.0"
	install := fmt.Sprintf("apiVersion: v1\nkind: Namespace\nmetadata:\n  name: %q\n", namespace)
	if !op.hasCRDs() {
		return []plainManifest{
			{file: "install.yaml", kubernetes: op.minKubernetes, header: install},
			{file: uninstallFile, kubernetes: op.minKubernetes, header: "# For kubectl delete -f. Keeps the namespace.\n"},
		}
	}

	install = "# Do not pass this file to kubectl delete: deleting the CRDs deletes every cluster they define.\n" +
		"# Use uninstall.yaml instead.\n" + install
	return []plainManifest{
		{
			file: "install.yaml", kubernetes: servesPolicies, crds: true,
			header: "# For Kubernetes 1.30 and later.\n" + install,
		},
		{
			file: "install-no-policies.yaml", kubernetes: op.minKubernetes, crds: true,
			header: "# For Kubernetes before 1.30, which does not serve ValidatingAdmissionPolicy.\n" + install,
		},
		{
			file: uninstallFile, kubernetes: servesPolicies,
			header: "# For kubectl delete -f. Removes the operator and keeps the CRDs, the namespace guard and all data.\n",
		},
	}
}
