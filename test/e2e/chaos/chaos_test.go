//go:build linux && e2e

package chaos

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/harm"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var (
	systemName = flag.String("system", "", "nats or garage")
	length     = flag.Duration("length", 15*time.Minute, "how long changes and faults are injected")
	faults     = flag.Bool("faults", true, "whether faults are injected; without them, the run fails on any alarm")
	flush      = flag.Bool("flush", true, "whether the servers flush each write; without it, the run should fail")
	shortDelay = flag.Bool("short-delay", false, "whether Garage is the test build, whose drains take minutes")
	policy     = flag.Bool("policy", false, "whether recovery is automatic, so that no single fault may need a command")
)

const (
	// clientNode runs the load generator, which keeps its records in memory. It has no faults and no servers.
	clientNode = "node-0"
	// mostMembers is the largest size of a cluster, and one more during a replacement.
	mostMembers = 5
	// syncInterval is how often the manifests are applied again, as by a GitOps tool.
	syncInterval = 20 * time.Second
	// recoveryLimit allows for several Garage drains, which take at least eleven minutes each.
	recoveryLimit = 2 * time.Hour
	// stableFor is how long the cluster must stay healthy before the run ends.
	stableFor = 30 * time.Second
)

func TestMain(m *testing.M) { framework.Main(m) }

// A system has what differs between NATS and Garage.
type system struct {
	operator framework.System
	// kinds are the resources whose status counts. The first is the cluster.
	kinds []client.ObjectList
	// cluster returns an empty cluster resource with its name.
	cluster func(namespace string) client.Object
	// pruned are the resources that a prune deletes, as arguments of kubectl. The first is the cluster.
	pruned []string
	// backupSource selects all data in the sources of a HoldfastBackupSchedule.
	backupSource string
	// conditions must be true on the recovered cluster.
	conditions []string
	// memberLabel has a Pod's member name, and container runs the server.
	memberLabel, container string
	// servingLabel is on the Pods that the clients' Service selects.
	servingLabel string
	// fragile matches the files that can be damaged, as VOLUME/PATTERN. The first pattern has the clients' data.
	fragile []string
	// hasDrains is true if a member's removal is the operation Drain.
	hasDrains bool
	// needsChoice is the pattern in fragile, if any, whose repair needs the user even with automatic recovery.
	needsChoice string
	// isLasting, if set, selects the fragile files that no client deletes, so that only a repair ends their damage.
	isLasting func(file string) bool
	// lacksCopy, if set, reports whether a damaged file was removed but has not been restored.
	lacksCopy func(*run, flip) bool
	// verifiesOnlyPresence is true if status.verification says nothing about the content of the files.
	verifiesOnlyPresence bool

	// install, if set, completes the installation once the namespace is known.
	install   func(*run)
	startLoad func(*run) *ledger.Client
	// verifyLoad checks that writes succeed again, and that every acknowledged one is there.
	verifyLoad func(*run) ledger.Report
	// verifyRecovery, if set, checks the recovered cluster before a later fault can erase the evidence.
	verifyRecovery func(*run)
	// replace returns the arguments with which kubectl requests the replacement of a member.
	replace func(member string) []string
	// scan returns the arguments with which kubectl makes the servers read all their data, as their schedule would.
	scan func() []string
	// attend, if set, returns what the user repeats in the background, even during a fault.
	attend func(*run) func(context.Context)
	// rotate, if set, adds what a rotation needs besides the manifests.
	rotate func(*run)
	// identify returns the public identity of the credential in a Secret.
	identify func(secret map[string][]byte) string
	// accepts logs in to one server. It returns an error if the server neither accepts nor refuses the credential.
	accepts func(ctx context.Context, r *run, ip string, secret map[string][]byte) (bool, error)
}

// A run is the state of the test. Only the test's goroutine changes it, unless a field says otherwise.
type run struct {
	*framework.Test
	system
	dir     string
	history *History
	plugin  func(context.Context, ...string) *exec.Cmd
	load    *ledger.Client

	spec, previousSpec spec
	rotations          []int
	syncedAt           time.Time
	syncErr            error
	// replaced maps each PVC that a requested replacement must take out of use to its member.
	replaced map[types.UID]string
	damages  int

	// harm has what the faults have destroyed, until the cluster has recovered from it.
	harm harm.Record
	// damagedAt is when each of its files was last known to be damaged.
	damagedAt map[string]time.Time
	// nodes are the Kubernetes nodes for the servers that have not been destroyed.
	nodes []string
	// lostPVC is on the destroyed node, and lostAt is when that happened.
	lostPVC *corev1.PersistentVolumeClaim
	lostAt  time.Time
	// erased are the IDs of the containers that ran on a node when it was reinstalled.
	erased    []string
	flips     []flip
	scannedAt time.Time
	// hasCleanScan is true if the last scan began on a quiet cluster, and no step has followed it.
	hasCleanScan bool
	// unquietAt is the last time of a step, a disturbance or a problem, apart from flipped bits.
	unquietAt time.Time
	// single is the only fault since the cluster was healthy, while the policy must handle it. Otherwise it is "".
	single Kind

	// steps have not begun, and active have not ended.
	steps  []Step
	active []*disturbance
	// endsAt is the elapsed time after which only a lasting fault is postponed.
	endsAt time.Duration
	// calmSince is when the last disturbance ended.
	calmSince time.Time
	// undisturbed is calmSince while no disturbance is active, and otherwise nil. Any goroutine may read it.
	undisturbed    atomic.Pointer[time.Time]
	waits          map[waitKey]*openWait
	waitsChangedAt time.Time
	// verifying is the member whose verification began last.
	verifying string
	lastPods  []corev1.Pod
}

func TestChaos(t *testing.T) {
	tier.Needs(t, *systemName != "", "the arguments of make chaos")
	sys, known := map[string]system{"nats": natsSystem(), "garage": garageSystem()}[*systemName]
	if !known {
		t.Fatal("choose SYSTEM=nats or SYSTEM=garage")
	}
	if *shortDelay && *systemName != "garage" {
		t.Fatal("-short-delay needs SYSTEM=garage")
	}
	if *length == 0 && !*policy && *faults {
		t.Fatal("LENGTH=0 needs POLICY=1 or FAULTS=0")
	}

	name := fmt.Sprintf("%s-%d", *systemName, tier.Seed())
	if !*faults {
		name += "-legal"
	}
	nodes := serverNodes()
	sys.operator = sys.operator.WithValues(fmt.Sprint("automaticRecovery.enabled=", *policy))
	shard := &framework.Shard{Name: "chaos-" + name, Nodes: len(nodes) + 1, VolumeDisks: *faults}
	r := &run{Test: shard.Start(t, sys.operator), system: sys, nodes: nodes, waits: map[waitKey]*openWait{}}
	r.damagedAt = map[string]time.Time{}
	r.setUp()

	result := "the data was not verified"
	save := r.record(filepath.Join(r.Box.Root, "out", "chaos", name))
	defer func() { save(fmt.Sprintf("%s, seed %d: %s", *systemName, tier.Seed(), result)) }()
	guests := &credentials{run: r, issued: map[string]*credential{}}
	tasks := []func(context.Context){r.sampleWrites, guests.watch}
	if r.attend != nil {
		tasks = append(tasks, r.attend(r))
	}
	stopWatching := r.inBackground(tasks...)
	defer stopWatching()

	if *faults {
		r.runRounds()
	} else {
		r.runWithoutFaults()
	}
	stopWatching()
	guests.verify()
	report := r.verifyLoad(r)
	result = fmt.Sprintf("%d %s acknowledged, %d lost", report.Acknowledged, report.Unit, report.Faults[ledger.Lost])
	if count := report.Count(ledger.LostToOverwrites); count > 0 {
		result += fmt.Sprintf(", and %d %s", count, ledger.LostToOverwrites)
	}
	r.history.Printf("%s", result)
}

// serverNodes returns enough Kubernetes nodes for each member to have its own until the last one is lost.
func serverNodes() (names []string) {
	count := mostMembers
	if *faults && *policy && *length > 0 { // an earlier loss is among the single faults
		count++
	}
	for i := range count {
		names = append(names, fmt.Sprint("node-", i+1))
	}
	return names
}

func (r *run) setUp() {
	var err error
	r.dir = r.TempDir()
	r.plugin, err = r.BuildPlugin(r.Context(), r.dir)
	r.Must(err)
	if r.install != nil {
		r.install(r)
	}
	r.spec = spec{Replicas: 3}
	r.replaced = map[types.UID]string{}
	if !*faults {
		r.spec.Replicas = 4 // so that the first scaling is a scale-down
		r.Without(r.nodes, r.prepareBackups)
	}
	r.previousSpec = r.spec

	r.Without([]string{clientNode}, func() {
		r.Must(r.applyManifests())
		r.Must(framework.Until(r.Context(), 6*time.Minute, "a healthy cluster", func(context.Context) (bool, string) {
			problems := r.problems(r.resources())
			return len(problems) == 0, strings.Join(problems, "\n")
		}))
	})

	r.Without(r.nodes, func() { r.load = r.startLoad(r) })
	r.Must(r.kubectl("cordon", clientNode))
}

// record starts the history in path.log. The returned function writes the timeline to path.svg.
func (r *run) record(path string) (save func(title string)) {
	r.Must(os.MkdirAll(filepath.Dir(path), 0o755))
	log, err := os.Create(path + ".log")
	r.Must(err)
	started := time.Now()
	r.history = &History{
		Log:     io.MultiWriter(r.Output(), log),
		Elapsed: func() time.Duration { return time.Since(started) },
	}

	return func(title string) {
		if r.Failed() {
			title = "FAILED: " + title
		}
		r.Must(log.Close())
		r.saveLoadLog(path + "-ledger.log")
		r.Must(os.WriteFile(path+".svg", r.history.Timeline(title), 0o644))
		r.Logf("the history is in %s.log, and the timeline in %[1]s.svg", path)
	}
}

// saveLoadLog keeps the output of the load generator, which lists the changes that the clients have made.
func (r *run) saveLoadLog(path string) {
	output, err := r.loadLog(r.Context())
	if err != nil {
		r.Logf("the log of the load generator is unavailable: %v", err)
		return
	}
	r.Must(os.WriteFile(path, []byte(output), 0o644))
}

// inBackground repeats each task until stop is called.
func (r *run) inBackground(tasks ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() { wait.UntilWithContext(ctx, task, 5*time.Second) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (r *run) sampleWrites(ctx context.Context) {
	if report, err := r.load.Report(ctx); err == nil {
		r.history.Acknowledged(report.Acknowledged)
	}
}

// runRounds starts each round of steps on a healthy cluster, and stops at the first from which it does not recover.
func (r *run) runRounds() {
	if *policy && !r.surviveAlone(Singles(tier.Seed(), *length)) {
		return
	}
	if *length == 0 {
		return
	}

	r.disturb(Plan(tier.Seed(), *length), *length)
	if r.hasDrains {
		r.disturbDrain()
	}
	if !r.recoverAsUser() {
		return
	}

	r.disturb(Reinstallation(tier.Seed()), 0)
	if r.recoverAsUser() {
		r.disturb(Finale(tier.Seed()), time.Minute)
		r.recoverAsUser()
	}
}

// surviveAlone injects one fault at a time, after which the cluster must recover without the user. It reports whether
// the cluster recovered at all.
func (r *run) surviveAlone(steps []Step) bool {
	for _, step := range steps {
		r.single = step.Kind
		r.disturb([]Step{step}, 0)
		if !r.recoverAsUser() {
			return false
		}
	}

	r.single = ""
	return true
}

// disturb carries out the steps, whose times count from now. It returns when the last has ended.
func (r *run) disturb(steps []Step, length time.Duration) {
	start := r.history.Elapsed()
	r.endsAt = start + length
	for _, step := range steps {
		step.At += start
		r.steps = append(r.steps, step)
	}

	r.Must(wait.PollUntilContextCancel(r.Context(), 2*time.Second, true, func(context.Context) (bool, error) {
		r.end(func(d *disturbance) bool { return time.Since(d.since) >= d.For })
		r.tend()

		for len(r.steps) > 0 && r.steps[0].At <= r.history.Elapsed() {
			step := r.steps[0]
			r.steps = r.steps[1:]
			r.hasCleanScan = false
			if step.Kind != BitFlip {
				r.unquietAt = time.Now()
			}

			if slices.Contains(Changes, step.Kind) {
				r.change(step)
			} else {
				r.inject(step)
			}
		}
		return len(r.steps) == 0 && len(r.active) == 0, nil
	}))

	r.calmSince = time.Now()
	r.history.Printf("all faults have ended")
}

// recoverAsUser follows the remedies until the cluster has the last spec and stays healthy. It reports whether that
// happened.
func (r *run) recoverAsUser() bool {
	var problems []string
	unhealthyAt := time.Now()
	err := wait.PollUntilContextTimeout(r.Context(), 2*time.Second, recoveryLimit, true,
		func(context.Context) (bool, error) {
			if problems = r.tend(); len(problems) > 0 {
				unhealthyAt = time.Now()
			}
			return time.Since(unhealthyAt) > stableFor, r.deadEnd()
		})
	if err != nil {
		r.Errorf("the cluster did not recover: %v\n%s", err, strings.Join(problems, "\n"))
		return false
	}

	r.harm = harm.Record{}
	r.history.Recovered()
	if r.verifyRecovery != nil {
		r.verifyRecovery(r)
	}
	return true
}

// tend does what a GitOps tool and a user on call would do now. It returns what is not as it should be.
func (r *run) tend() []string {
	if time.Since(r.syncedAt) > syncInterval {
		r.sync()
	}
	resources := r.resources()
	r.trackWaits(resources)

	r.expectRestarts(resources)
	if len(r.active) == 0 {
		r.followRemedies()
	}

	problems := r.problems(resources)
	if len(r.active)+len(problems) > 0 {
		r.unquietAt = time.Now()
	}

	problems = append(problems, r.tendFlips(resources)...)
	r.forgetRepairedHarm()
	return problems
}

func (r *run) kubectl(args ...string) error {
	_, err := r.Kubectl(r.Context(), append([]string{"--namespace", r.Namespace}, args...)...)
	return err
}

// servers returns the scheduled Pods of the members, sorted by name. Any goroutine may call it.
func (r *run) servers(ctx context.Context) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := r.Client.List(ctx, &list, client.InNamespace(r.Namespace), client.HasLabels{r.memberLabel})
	return slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		return pod.Spec.NodeName == "" || pod.Spec.RestartPolicy != corev1.RestartPolicyAlways
	}), err
}

func (r *run) loadLog(ctx context.Context) (string, error) {
	return r.Kubectl(ctx, "logs", "--namespace", r.Namespace, "deployment/ledger")
}
