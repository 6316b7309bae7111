//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/tools/toolbox/progress"
)

const garageSample = "config/samples/garage-quickstart.yaml"

// requestTimeout bounds each step that must also run after an interrupt.
const requestTimeout = time.Minute

// verificationTimeout allows each of three Garage nodes to wait eleven minutes for its resync queue.
const verificationTimeout = 35 * time.Minute

// A platformCheck runs a rolling restart under load, and a verification, on a cluster where Holdfast is installed.
// It writes only to a namespace that it creates.
type platformCheck struct {
	kubeconfig, ledgerImage, storageClass, setup string

	namespace string
}

func platformFlags() *platformCheck {
	const suffixLength = 5
	c := &platformCheck{namespace: "holdfast-check-" + rand.String(suffixLength)}
	flag.StringVar(&c.kubeconfig, "platform-kubeconfig", "", "check the cluster of this file, instead of starting one")
	flag.StringVar(&c.ledgerImage, "ledger-image", "", "image of the load generator for that check")
	flag.StringVar(&c.storageClass, "storage-class", "", "StorageClass for that check, instead of the default")
	flag.StringVar(&c.setup, "setup", "", "manifest that the check first applies in its namespace")
	return c
}

// run checks the named system, or both. Each starts in an empty namespace.
func (c *platformCheck) run(system string, started time.Time) error {
	// Neither a closed terminal nor a closed pipe may end the process before it has removed the namespace.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	env, err := framework.Connect(c.kubeconfig, c.ledgerImage)
	if err != nil {
		return err
	}

	parts := lists.Filter([]part{
		{title: "NATS", system: framework.NATS(), run: c.checkNATS},
		{title: "Garage", system: framework.Garage(), run: c.checkGarage},
	}, func(p part) bool { return system == "" || system == p.system.Name })
	if len(parts) == 0 {
		return fmt.Errorf("unknown system %q: choose nats or garage", system)
	}

	const stepsPerPart = 2
	reporter = progress.New(os.Stdout, started, 0, stepsPerPart*len(parts))
	for _, p := range parts {
		if err := c.runPart(ctx, env, p); err != nil {
			return fmt.Errorf("%s: %w", p.title, err)
		}
	}
	fmt.Println("PASSED: every server restarted, no acknowledged write was lost, and the stored data is verified.")
	return nil
}

func (c *platformCheck) runPart(ctx context.Context, e *framework.Env, p part) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	reporter.Step("checking " + p.title + " in namespace " + c.namespace)
	uninterrupted := context.WithoutCancel(ctx)
	creating, cancel := context.WithTimeout(uninterrupted, requestTimeout)
	defer cancel()
	err := e.Client.Create(creating, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: c.namespace}})
	if err != nil {
		return err
	}

	if c.setup != "" {
		err = e.Apply(ctx, c.namespace, os.DirFS(filepath.Dir(c.setup)), filepath.Base(c.setup))
	}
	if err == nil {
		err = p.run(ctx, e)
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	} else if err != nil {
		printDiagnostics(ctx, e, c.namespace)
	}

	reporter.Step("removing namespace " + c.namespace)
	return errors.Join(err, c.removeNamespace(uninterrupted, e, p.system))
}

// classField returns the line that selects the StorageClass in a sample, or "" for the default.
func (c *platformCheck) classField(indent string) string {
	if c.storageClass == "" {
		return ""
	}
	return fmt.Sprintf("%sstorageClassName: %q\n", indent, c.storageClass)
}

func (c *platformCheck) checkNATS(ctx context.Context, e *framework.Env) error {
	logf("applying %s", natsSample)
	const claimSpec = "      spec:\n"
	err := e.Apply(ctx, c.namespace, os.DirFS(e.Box.Root), natsSample, claimSpec, claimSpec+c.classField("        "))
	if err != nil {
		return err
	}
	if _, err := watch(ctx, e, c.namespace, 4*time.Minute, nil); err != nil {
		return err
	}
	cluster, err := e.Get(ctx, c.namespace, name)
	if err != nil {
		return err
	}

	logf("creating a stream, and starting clients that record every acknowledged message")
	if err := e.DeclareLedgerStream(ctx, c.namespace); err != nil {
		return err
	}
	load, err := e.StartLedger(ctx, c.namespace, cluster.Status.Endpoints.Client)
	if err != nil {
		return err
	}

	change := memoryChange(cluster.Status.Servers[0].Version)
	logf("changing %s", change.name)
	if err := change.apply(ctx, e, c.namespace, load); err != nil {
		return err
	}
	report, err := load.Finish(ctx)
	if err != nil {
		return err
	}
	if err := reportNATS(os.Stdout, report, []*natsChange{change}); err != nil {
		return err
	}
	return verify(ctx, e, cluster, &cluster.Status.Verification)
}

func (c *platformCheck) checkGarage(ctx context.Context, env *framework.Env) error {
	e := garageenv.Env{Env: env}
	logf("applying %s", garageSample)
	volume := "size: 10Gi\n" + c.classField("      ")
	err := e.Apply(ctx, c.namespace, os.DirFS(e.Box.Root), garageSample, "size: 10Gi\n", volume, "size: 100Gi\n", volume)
	if err != nil {
		return err
	}
	cluster, err := watchGarage(ctx, e, c.namespace, 4*time.Minute, readyWith(sampleReplicas))
	if err != nil {
		return err
	}

	logf("starting S3 clients that use a GarageKey and record every acknowledged write")
	load, err := e.StartLedger(ctx, cluster, "--sdk-defaults", "--rate=2")
	if err != nil {
		return err
	}

	change := &garageChange{name: "compression level to 3", restarted: true}
	logf("changing %s", change.name)
	err = change.apply(ctx, e, c.namespace, load, func() error {
		patch := client.RawPatch(client.Merge.Type(), []byte(`{"spec":{"blocks":{"compressionLevel":"3"}}}`))
		return e.Client.Patch(ctx, cluster, patch, client.FieldOwner(framework.FieldOwner))
	})
	if err != nil {
		return err
	}
	report, err := load.Finish(ctx)
	if err != nil {
		return err
	}
	if err := reportGarage(os.Stdout, report, []*garageChange{change}); err != nil {
		return err
	}
	logf("Garage rechecks new and deleted blocks after ten minutes, and the verification waits for that")
	return verify(ctx, env, cluster, &cluster.Status.Verification)
}

// verify has the operator verify every member, and returns an error unless all data is intact. status must point
// into cluster.
func verify(ctx context.Context, e *framework.Env, cluster client.Object, status *common.VerificationStatus) error {
	logf("verifying the stored data")
	const token = "check-platform"
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, common.AnnotationVerify, token)
	if err := e.Client.Patch(ctx, cluster, client.RawPatch(client.Merge.Type(), patch)); err != nil {
		return err
	}

	var member string
	err := framework.Until(ctx, verificationTimeout, "the verification", func(ctx context.Context) (bool, string) {
		if err := e.Client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster); err != nil {
			return false, err.Error()
		}
		if status.Current != nil && status.Current.Member != member {
			member = status.Current.Member
			logf("verifying %s", member)
		}
		return status.Request == token && len(verification.Pending(*status)) == 0, fmt.Sprintf("%+v", status.Members)
	})
	if err == nil && status.Result != common.Verified {
		return fmt.Errorf("the result of the verification is %s: %+v", status.Result, status.Members)
	}
	return err
}

// printDiagnostics prints the evidence that is about to be deleted with the namespace.
func printDiagnostics(ctx context.Context, e *framework.Env, namespace string) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, args := range [][]string{
		{"get", "pods,pvc", "--output=wide"},
		{"get", "events", "--field-selector=type=Warning"},
		{"logs", "--selector=app.kubernetes.io/name", "--all-containers", "--prefix", "--ignore-errors", "--tail=40"},
	} {
		out, err := e.Kubectl(ctx, append(args, "--namespace", namespace)...)
		if err != nil {
			out = err.Error()
		}
		fmt.Println(out)
	}
}

func (c *platformCheck) removeNamespace(ctx context.Context, e *framework.Env, system framework.System) error {
	// This only saves time: while Pods remain, the namespace controller waits for half of their grace period.
	stopping, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c.reportRetainedVolumes(stopping, e)
	_ = e.DeleteClusters(stopping, system, c.namespace)

	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: c.namespace}}
	what := "the deletion of namespace " + c.namespace
	return framework.Until(ctx, 3*time.Minute, what, func(ctx context.Context) (bool, string) {
		err := e.Client.Get(ctx, client.ObjectKeyFromObject(namespace), namespace)
		if err == nil && namespace.DeletionTimestamp == nil {
			err = e.DeleteNamespace(ctx, c.namespace)
		}
		return apierrors.IsNotFound(err), fmt.Sprint(err, namespace.Status.Conditions)
	})
}

// reportRetainedVolumes names the PersistentVolumes that will outlive the namespace.
func (c *platformCheck) reportRetainedVolumes(ctx context.Context, e *framework.Env) {
	var volumes corev1.PersistentVolumeList
	if err := e.Client.List(ctx, &volumes); err != nil {
		logf("cannot tell whether PersistentVolumes will remain: %v", err)
	}
	for _, volume := range volumes.Items {
		isOurs := volume.Status.Phase == corev1.VolumeBound && volume.Spec.ClaimRef != nil &&
			volume.Spec.ClaimRef.Namespace == c.namespace
		if isOurs && volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain {
			logf("PersistentVolume %s is retained: delete it and its disk yourself", volume.Name)
		}
	}
}
