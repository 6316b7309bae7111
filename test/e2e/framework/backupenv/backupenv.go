//go:build linux

// Package backupenv has the scenario that the backup demo and its e2e test share. It follows the backup guide.
package backupenv

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

const (
	// namespace is the one that the samples name.
	namespace     = metav1.NamespaceDefault
	samples       = "config/samples/"
	restoreSample = samples + "backup-quickstart-restore.yaml"
	// minimum is the number of writes that each ledger must have acknowledged before and during the backup.
	minimum = 20
)

// Install installs the NATS, Garage and backup charts.
func Install(ctx context.Context, e *framework.Env) error {
	for _, system := range []framework.System{
		framework.NATS().With("jetstream"), framework.GarageQuick().WithDefaultImage(e.Box), framework.Backup(),
	} {
		if err := e.Use(ctx, system); err != nil {
			return err
		}
	}
	return e.LoadImages(ctx, images.Ledger)
}

// A Scenario backs up NATS and Garage under load, deletes both with their PVCs, and restores them into new clusters.
type Scenario struct {
	*framework.Env
	// Out receives the plugin's commands and their output, and Logf announces each step.
	Out  io.Writer
	Logf func(format string, args ...any)

	plugin  func(context.Context, ...string) *exec.Cmd
	ledgers []*ledger.Client
}

// Run returns the reports of the NATS ledger and the S3 ledger. It fails unless the new clusters have every write that
// was acknowledged before the last backup began.
func (s *Scenario) Run(ctx context.Context) (reports []ledger.Report, err error) {
	dir, err := os.MkdirTemp("", "holdfast-backup")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	s.plugin, err = s.BuildPlugin(ctx, dir)
	if err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{
		s.createDestination, s.createClusters, s.startLoad, s.backUp, s.deleteClusters, s.createClusters, s.restore,
	} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}

	reports, err = s.verify(ctx)
	if err != nil {
		return reports, err
	}
	return reports, s.restoreOverNewData(ctx)
}

func (s *Scenario) createDestination(ctx context.Context) error {
	s.Logf("creating a second Garage as the destination")
	return errors.Join(s.apply(ctx, "backup-quickstart-destination.yaml"), s.Client.Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "backup-password"},
		StringData: map[string]string{"password": rand.Text()},
	}))
}

func (s *Scenario) createClusters(ctx context.Context) error {
	s.Logf("creating three NATS servers and three Garage nodes")
	if err := errors.Join(s.apply(ctx, "quickstart.yaml"), s.apply(ctx, "garage-quickstart.yaml")); err != nil {
		return err
	}
	return s.kubectl(ctx,
		"wait natscluster/demo --for=condition=Settled --timeout=8m",
		"wait garagecluster/garage garagekey/offsite --for=condition=Ready --timeout=8m")
}

func (s *Scenario) startLoad(ctx context.Context) error {
	s.Logf("starting clients that record every acknowledged write")
	other := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "nats-ledger"}} // both ledgers have the same name
	garage, err := garageenv.Env{Env: s.Env}.Get(ctx, namespace)
	if err := errors.Join(err, s.CreateNamespace(ctx, other), s.DeclareLedgerStream(ctx, namespace)); err != nil {
		return err
	}
	enough := fmt.Sprint("--minimum=", minimum)
	messages, err := s.RunLedger(ctx, other.Name, "ledger.yaml", []string{enough, "--rate=5", "--counters=1"},
		"nats://demo:4222", "nats://demo."+namespace+".svc:4222", "--streams=5", "--streams=2")
	if err != nil {
		return err
	}
	objects, err := garageenv.Env{Env: s.Env}.StartLedger(ctx, garage, enough, "--rate=1", "--writers=2")
	s.ledgers = []*ledger.Client{messages, objects}
	return err
}

// backUp takes two backups, so that the restore reads objects from both runs. The clients keep writing.
func (s *Scenario) backUp(ctx context.Context) error {
	if err := s.apply(ctx, "backup-quickstart.yaml"); err != nil {
		return err
	}

	for _, name := range []string{"first backup", "second backup"} {
		s.Logf("taking the %s under load", name)
		for _, l := range s.ledgers {
			if err := errors.Join(l.Checkpoint(ctx), l.Mark(ctx, name)); err != nil {
				return err
			}
		}
		if err := s.holdfast(ctx, 0, "Done", "backup", "nightly", "--timeout=8m"); err != nil {
			return err
		}
		for _, l := range s.ledgers {
			if err := l.EndAfterMinimumWrites(ctx); err != nil {
				return err
			}
		}
	}

	// The status also covers the cluster's buckets and keys.
	if err := s.kubectl(ctx, "wait garagebucket/data garagebucket/ledger garagekey/app garagekey/ledger "+
		"--for=condition=Ready --timeout=2m"); err != nil {
		return err
	}
	return s.holdfast(ctx, 0, "ago: run", "status", "garagecluster/garage")
}

// deleteClusters also deletes the schedule, so that only the destination knows the backups.
func (s *Scenario) deleteClusters(ctx context.Context) error {
	s.Logf("deleting both clusters, their PVCs, the schedule and its HoldfastBackups")
	for _, l := range s.ledgers {
		if err := l.Pause(ctx); err != nil {
			return err
		}
	}
	return s.kubectl(ctx,
		"delete holdfastbackupschedules,holdfastbackups --all --timeout=8m",
		"annotate natscluster/demo "+natscluster.AnnotationForceDelete+"=",
		"delete natscluster/demo garagecluster/garage --timeout=8m",
		"delete pvc --timeout=8m -l "+natscluster.LabelCluster+"=demo",
		"delete pvc --timeout=8m -l "+v1beta2.LabelCluster+"="+garageenv.Name)
}

// restore also shows that the new clusters are empty, because the plugin would otherwise refuse.
func (s *Scenario) restore(ctx context.Context) error {
	s.Logf("restoring from the destination alone")
	if err := s.holdfast(ctx, 0, "garage/ledger", "backups", "-f", restoreSample); err != nil {
		return err
	}
	if err := s.holdfast(ctx, 0, "Done", "restore", "-f", restoreSample, "--timeout=8m"); err != nil {
		return err
	}
	s.Logf("waiting for the resources to reclaim their streams and buckets")
	return s.kubectl(ctx, "wait natsstreams,garagebuckets,garagekeys --all --for=condition=Ready --timeout=5m")
}

func (s *Scenario) verify(ctx context.Context) (reports []ledger.Report, err error) {
	s.Logf("verifying every write that was acknowledged before the second backup began")
	for _, l := range s.ledgers {
		report, finishErr := l.Finish(ctx)
		if finishErr != nil {
			return nil, finishErr
		}
		if !report.OK || report.Checkpoint < minimum {
			err = errors.Join(err, fmt.Errorf("verifying %d %s failed: %v\n%+v",
				report.Checkpoint, report.Unit, report.Reasons, report.Findings))
		}
		reports = append(reports, report)
	}
	return reports, err
}

// restoreOverNewData publishes a message first, because a restore needs no consent while the data is as in the backup.
func (s *Scenario) restoreOverNewData(ctx context.Context) error {
	s.Logf("publishing a message and restoring again, which must refuse to overwrite it")
	dial := func(network, address string) (net.Conn, error) { return s.Cluster.Dial(ctx, network, address) }
	conn, err := nats.Connect("demo."+namespace+".svc.cluster.local",
		nats.SetCustomDialer(clients.Dialer(dial)), nats.SkipHostLookup())
	if err != nil {
		return err
	}
	defer conn.Close()

	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	ack, err := js.Publish(ctx, "ledger.ledger.0", []byte("after the restore"))
	if err != nil {
		return err
	}

	if err := s.holdfast(ctx, 2, "DATA LOSS", "restore", "-f", restoreSample); err != nil {
		return err
	}

	stream, err := js.Stream(ctx, ack.Stream)
	if err != nil {
		return err
	}
	if _, err := stream.GetMsg(ctx, ack.Sequence); err != nil {
		return fmt.Errorf("reading the new message after the refused restore: %w", err)
	}
	return nil
}

func (s *Scenario) apply(ctx context.Context, sample string) error {
	return s.Apply(ctx, namespace, os.DirFS(s.Box.Root), samples+sample)
}

func (s *Scenario) kubectl(ctx context.Context, commands ...string) error {
	for _, command := range commands {
		if _, err := s.Kubectl(ctx, strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}

// holdfast runs the plugin, which must exit with the code and print the text.
func (s *Scenario) holdfast(ctx context.Context, code int, text string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	line := "kubectl holdfast " + strings.Join(args, " ")
	fmt.Fprintf(s.Out, "\n$ %s\n", line)
	defer fmt.Fprintln(s.Out)
	var output bytes.Buffer
	cmd := s.plugin(ctx, args...)
	cmd.Dir = s.Box.Root
	cmd.Stdout = io.MultiWriter(s.Out, &output)
	cmd.Stderr = cmd.Stdout
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(output.String(), text) {
		return errors.Join(fmt.Errorf("%s: want exit code %d and the text %q", line, code, text), err)
	}
	return nil
}
