//go:build linux && e2e

package chaos

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/falsealarm"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// restTime passes between two operations, during which nothing excuses an alarm.
	restTime = 45 * time.Second
	// settledFor is how long the cluster must have had no wait before an operation counts as ended.
	settledFor = 10 * time.Second
	// operationLimit allows for a Garage drain, or the verification of four Garage nodes.
	operationLimit = time.Hour
	// minSamples is the least number of checks outside an operation. One chance objection then decides no run.
	minSamples = 3 * falsealarm.SamplesPerObjection
)

// A faultFreeRun makes legal changes, one at a time, and fails on every alarm.
type faultFreeRun struct {
	*run
	judge *falsealarm.Judge
}

// runWithoutFaults carries out the essential changes, and then others until the length of the run has passed.
func (r *run) runWithoutFaults() {
	f := faultFreeRun{run: r, judge: &falsealarm.Judge{
		Client: r.Client, Cluster: r.cluster(r.Namespace), Plugin: r.pluginOutput, Logf: r.history.Printf,
		Single: regexp.MustCompile(`/ledger_single`), LoadLog: r.loadLog,
	}}

	f.rest()
	essential, further := Routine(tier.Seed())
	for _, step := range essential {
		f.carryOut(step)
	}
	for _, step := range further {
		if r.history.Elapsed() < *length {
			f.carryOut(step)
		}
	}

	f.watchUntil("the last rest", duringSteadyState, func([]resource) bool { return f.judge.Samples >= minSamples })
	r.history.Printf("the status or check-node objected in %d of %d checks", f.judge.Objections, f.judge.Samples)
	if err := f.judge.CheckRate(); err != nil {
		f.Error(err)
	}
}

func (r *run) pluginOutput(ctx context.Context, args ...string) []byte {
	command := r.plugin(ctx, args...)
	command.Stderr = r.Output()
	output, _ := command.Output() // the exit code repeats the answer
	return output
}

func (f faultFreeRun) carryOut(step Step) {
	switch step.Kind {
	case Verify:
		f.verify()
	case Backup:
		f.backUp()
	default:
		f.change(step)
		f.awaitOperation(step.Kind)
	}
	f.rest()
}

const (
	duringOperation   = true
	duringSteadyState = false
)

// watchUntil judges the cluster until isDone, which receives the resources, reports true.
func (f faultFreeRun) watchUntil(what string, isOperating bool, isDone func([]resource) bool) {
	var resources []resource
	err := wait.PollUntilContextTimeout(f.Context(), 3*time.Second, operationLimit, true,
		func(context.Context) (bool, error) {
			if time.Since(f.syncedAt) > syncInterval {
				f.sync()
			}
			resources = f.resources()
			f.trackWaits(resources)
			f.failOnAlarms(isOperating)
			return isDone(resources), f.stalledWait()
		})
	if err != nil {
		f.Fatalf("%s did not end: %v\n%s", what, err, strings.Join(f.problems(resources), "\n"))
	}
}

func (f faultFreeRun) failOnAlarms(isOperating bool) {
	alarms, err := f.judge.Check(f.Context(), isOperating)
	f.Must(err)
	f.acceptDifferences()

	for _, alarm := range alarms {
		if alarm.Kind == falsealarm.Stalled && *shortDelay {
			continue // stalledWait allows for the accelerated clock
		}
		f.history.Begin(NeedsUser, string(alarm.Kind), alarm.Detail)()
		f.Errorf("false alarm at %s: %s", time.Now().Format(time.TimeOnly), alarm)
	}
}

// acceptDifferences ends the correct suspicions, as their status suggests. A repair would restart a server during
// further edits.
func (f faultFreeRun) acceptDifferences() {
	var ids []string
	for _, suspected := range f.judge.Correct {
		f.history.Printf("the user accepts the result of a missed edit: %s", suspected.Message)
		ids = append(ids, suspected.ID)
	}
	if len(ids) > 0 {
		consent := natscluster.AnnotationAcceptDifference + "=" + strings.Join(ids, ",")
		f.Must(f.kubectl("annotate", "--overwrite", f.pruned[0], consent))
	}
}

// stalledWait returns an error if any resource needs the user.
func (f faultFreeRun) stalledWait() error {
	for key, w := range f.waits {
		if key.needsUser {
			return fmt.Errorf("%s needs the user for %s: %s", key.ref, key.gate, w.Cause)
		}
	}
	return nil
}

func (f faultFreeRun) rest() {
	start := time.Now()
	f.watchUntil("the rest", duringSteadyState, func([]resource) bool { return time.Since(start) > restTime })
}

func (f faultFreeRun) awaitOperation(kind Kind) {
	busyAt := time.Now()
	f.watchUntil("the "+string(kind), duringOperation, func(resources []resource) bool {
		if len(f.problems(resources)) > 0 {
			busyAt = time.Now()
		}
		return time.Since(busyAt) > settledFor
	})

	f.history.Printf("the %s has ended", kind)
}

// verify requests a verification of every member. That excuses no alarm.
func (f faultFreeRun) verify() {
	token := fmt.Sprint(time.Now().Unix())
	defer f.history.Begin(Change, string(Verify), "request "+token)()
	f.Must(f.kubectl("annotate", "--overwrite", f.pruned[0], common.AnnotationVerify+"="+token))

	var status common.VerificationStatus
	f.watchUntil("the verification", duringSteadyState, func(resources []resource) bool {
		status = resources[0].Status.Verification
		return status.Request == token && len(verification.Pending(status)) == 0
	})

	for _, member := range status.Members {
		f.history.Printf("%s is %s: %s", member.Name, member.Result, member.Message)
	}
	isSkipped := func(member common.MemberVerification) bool { return member.Result == "" || member.Unavailable != "" }
	if len(status.Members) != f.spec.Replicas || slices.ContainsFunc(status.Members, isSkipped) {
		f.Errorf("the verification left out a member: %+v", status.Members)
	}
}

// backUp takes a backup of all data. That excuses no alarm.
func (f faultFreeRun) backUp() {
	defer f.history.Begin(Change, string(Backup), "all data")()

	var output []byte
	result := make(chan error, 1)
	go func() {
		var err error
		output, err = f.plugin(f.Context(), "backup", "manual", "--namespace", f.Namespace, "--timeout=10m").CombinedOutput()
		result <- err
	}()
	f.watchUntil("the backup", duringSteadyState, func([]resource) bool { return len(result) > 0 })

	if err := <-result; err != nil {
		f.Errorf("the backup failed: %v", err)
	}
	f.history.Printf("%s", output)
}

// prepareBackups starts the backup controller, and a Garage in the namespace "default" as the destination.
func (r *run) prepareBackups() {
	if r.operator.Name != images.Garage {
		r.Must(r.Use(r.Context(), framework.GarageQuick().WithDefaultImage(r.Box)))
	}
	r.Must(r.Use(r.Context(), framework.Backup()))

	var replace []string
	if *shortDelay {
		replace = []string{"  replication:", "  image: " + images.ShortDelayGarage() + "\n  replication:"}
	}
	const sample = "config/samples/backup-quickstart-destination.yaml"
	r.Must(r.Apply(r.Context(), metav1.NamespaceDefault, os.DirFS(r.Box.Root), sample, replace...))
	_, err := r.Kubectl(r.Context(), "wait", "garagekey/offsite", "--for=condition=Ready", "--timeout=8m")
	r.Must(err)

	var issued corev1.Secret
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: metav1.NamespaceDefault, Name: "offsite"}, &issued))
	r.Must(r.Client.Create(r.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: "offsite"},
		Data:       issued.Data,
		StringData: map[string]string{"password": rand.Text()},
	}))
	r.ApplyManifest("backup.yaml", "SOURCE", r.backupSource)
}
