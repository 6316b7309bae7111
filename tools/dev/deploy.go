package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// kubeContext is the cluster to install into. Every command names the context explicitly, so switching contexts
// during a long image build cannot redirect the installation.
type kubeContext struct {
	repo                      *repo
	name, namespace, helmPath string
	// helmConfig is a temporary copy of the context. Helm does not find every kubeconfig that kubectl does: that of
	// k3s, for example.
	helmConfig string
}

// currentContext returns kubectl's current context. The caller must remove its helmConfig.
func (r *repo) currentContext(ctx context.Context, namespace string) (kubeContext, error) {
	if _, err := exec.LookPath("kubectl"); err != nil {
		return kubeContext{}, fmt.Errorf("%w; install it from https://kubernetes.io/docs/tasks/tools/", err)
	}
	k := kubeContext{repo: r, namespace: namespace}
	var err error
	k.name, err = k.query(ctx, "kubectl", "config", "current-context")
	if err != nil {
		return k, err
	}
	fmt.Fprintf(r.out, "Using context %s, namespace %s.\n", k.name, namespace)
	k.helmPath, err = r.box.Program(ctx, "helm", "helm")
	if err != nil {
		return k, err
	}

	k.helmConfig, err = k.export(ctx)
	return k, err
}

// export writes the context to a temporary file that only the user can read, and returns its path.
func (k kubeContext) export(ctx context.Context) (string, error) {
	config, err := k.query(ctx, "kubectl", "config", "view", "--context", k.name, "--minify", "--flatten", "--raw")
	if err != nil {
		return "", err
	}

	file, err := os.CreateTemp("", "holdfast-kubeconfig-")
	if err != nil {
		return "", err
	}
	_, writeErr := file.WriteString(config)
	if err := errors.Join(writeErr, file.Close()); err != nil {
		return "", errors.Join(err, os.Remove(file.Name()))
	}
	return file.Name(), nil
}

// query runs in the repository root, where make was started, so that a relative KUBECONFIG resolves.
func (k kubeContext) query(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = k.repo.path()
	return stdoutOf(cmd)
}

func (k kubeContext) get(ctx context.Context, args ...string) (string, error) {
	return k.query(ctx, "kubectl", append([]string{"get", "--context", k.name}, args...)...)
}

// helm runs an installing or uninstalling command and waits for it to take effect.
func (k kubeContext) helm(ctx context.Context, command string, args ...string) error {
	common := []string{command, "--kubeconfig", k.helmConfig, "--namespace", k.namespace, "--wait", "--timeout=5m"}
	return k.repo.run(ctx, ".", k.helmPath, append(common, args...)...)
}

// nodePlatforms returns the platforms of the cluster's nodes, separated by commas.
func (k kubeContext) nodePlatforms(ctx context.Context) (string, error) {
	out, err := k.get(ctx, "nodes", `-o=jsonpath={range .items[*]}linux/{.status.nodeInfo.architecture}{"\n"}{end}`)
	if err != nil || out == "" {
		return releasePlatforms, err
	}
	return strings.Join(slices.Compact(slices.Sorted(strings.FieldsSeq(out))), ","), nil
}

// imageDestination returns ko's repository and additional environment. Without a registry, ko loads the images
// directly into the nodes of a kind cluster. The repository is empty if the images have to be imported.
func imageDestination(registry, importCommand, contextName string) (string, []string) {
	kindCluster, isKind := strings.CutPrefix(contextName, "kind-")
	if isKind && registry == "" && importCommand == "" {
		return "kind.local", []string{"KIND_CLUSTER_NAME=" + kindCluster}
	}
	return registry, nil
}

// provideImages builds the images, and makes them available to the cluster's Nodes.
func (k kubeContext) provideImages(ctx context.Context, o releaseOptions, importCommand string) (imageSet, error) {
	if o.platforms == "" {
		platforms, err := k.nodePlatforms(ctx)
		if err != nil {
			return nil, err
		}
		o.platforms = platforms
	}

	registry, env := imageDestination(o.registry, importCommand, k.name)
	if registry == "" {
		return k.importImages(ctx, o, importCommand)
	}

	o.registry = registry
	return k.repo.publishImages(ctx, o, koSettings{env: env})
}

// deployed returns the operators that deploy and undeploy act on.
func (o releaseOptions) deployed() []operator {
	return slices.DeleteFunc(slices.Clone(o.operators), func(op operator) bool { return op.addOn && len(o.operators) > 1 })
}

// deploy builds and publishes the images, then installs or upgrades the charts in the current kubeconfig context.
func deploy(ctx context.Context, r *repo, args []string) error {
	set := flag.NewFlagSet("deploy", flag.ContinueOnError)
	values := set.String("values", "", "file with chart values")
	importCommand := set.String("import", "", "shell command that imports the image archive on its standard input")
	o, err := parseRelease(set, args)
	if err != nil {
		return err
	}
	k, err := r.currentContext(ctx, o.namespace)
	if err != nil {
		return err
	}
	defer os.Remove(k.helmConfig)

	o.operators = o.deployed()
	images, err := k.provideImages(ctx, o, *importCommand)
	if err != nil {
		return err
	}

	for _, op := range o.operators {
		upgrade := append([]string{
			"--install", op.chart(), r.path("charts", op.chart()),
			"--create-namespace", "--reset-then-reuse-values",
		}, images.helmFlags(op)...)
		if *values != "" {
			upgrade = append(upgrade, "--values", *values)
		}
		if err := k.helm(ctx, "upgrade", upgrade...); err != nil {
			return err
		}
	}
	return nil
}

// undeploy uninstalls the charts. It never deletes CRDs, custom resources, PVCs or the namespace.
func undeploy(ctx context.Context, r *repo, args []string) error {
	set := flag.NewFlagSet("undeploy", flag.ContinueOnError)
	force := set.Bool("force", false, "uninstall even if custom resources remain")
	o, err := parseRelease(set, args)
	if err != nil {
		return err
	}
	k, err := r.currentContext(ctx, o.namespace)
	if err != nil {
		return err
	}
	defer os.Remove(k.helmConfig)
	installed, err := k.installed(ctx, o.deployed())
	if err != nil {
		return err
	}
	if !*force {
		if err := k.checkUnused(ctx, installed); err != nil {
			return err
		}
	}
	for _, op := range installed {
		if err := k.helm(ctx, "uninstall", op.chart()); err != nil {
			return err
		}
	}
	fmt.Fprintln(r.out, "CRDs, PVCs, the namespace and the namespace guard are kept. To remove them, see docs/install.md.")
	return nil
}

// installed returns the operators that have a Helm release in the namespace.
func (k kubeContext) installed(ctx context.Context, wanted []operator) ([]operator, error) {
	releases, err := k.query(ctx, k.helmPath, "list", "--short", "--kubeconfig", k.helmConfig, "--namespace", k.namespace)
	if err != nil {
		return nil, err
	}
	var found []operator
	for _, op := range wanted {
		if slices.Contains(strings.Fields(releases), op.chart()) {
			found = append(found, op)
		} else {
			k.repo.printf("Helm release %s is not installed in this namespace. "+
				"To find it, run helm list --all-namespaces, then set NAMESPACE.", op.chart())
		}
	}
	return found, nil
}

// checkUnused returns an error if custom resources remain. Only the operator removes their finalizers, so deleting
// them or their namespace would hang after the uninstall.
func (k kubeContext) checkUnused(ctx context.Context, ops []operator) error {
	if len(ops) == 0 {
		return nil
	}
	if ops[0].system == "rook" {
		return k.checkNoReplacements(ctx)
	}
	args := []string{"crd", "--ignore-not-found", "-o=custom-columns=:metadata.name", "--no-headers"}
	for _, op := range ops {
		args = append(args, op.managedCRDs...)
	}
	crds, err := k.get(ctx, args...)
	if err != nil || crds == "" {
		return err
	}
	objects, err := k.get(ctx, strings.Join(strings.Fields(crds), ","), "--all-namespaces",
		`-o=jsonpath={range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name}{"\n"}{end}`)
	if err != nil || objects == "" {
		return err
	}
	return fmt.Errorf("nothing was uninstalled, because these objects still need their operator:\n%s\n"+
		"Delete them first, or leave them running unmanaged with: make undeploy FORCE=1", objects)
}

// checkNoReplacements returns an error during an OSD replacement, whose node would otherwise stay tainted.
func (k kubeContext) checkNoReplacements(ctx context.Context) error {
	namespaces, err := k.get(ctx, "configmaps", "--all-namespaces", "--field-selector=metadata.name=osd-replace-journal",
		"-o=jsonpath={.items[*].metadata.namespace}")
	if err != nil || namespaces == "" {
		return err
	}
	return fmt.Errorf("nothing was uninstalled, because OSDs are being replaced in: %s\n"+
		"Finish or cancel the replacements, or pause them with: make undeploy SYSTEM=rook FORCE=1", namespaces)
}
