package mistakes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/poll"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The namespaces of the manifests. Only Platform has Pods.
const (
	Platform = "platform"
	Team     = "team"
)

// A Site is a Kubernetes cluster in which the operators for Garage, NATS and backups watch all namespaces.
type Site struct {
	// Client authenticates as cluster administrator, and so does Kubeconfig.
	Client client.Client
	// Kubectl and Kubeconfig are paths.
	Kubectl, Kubeconfig string
	// Plugin runs kubectl-holdfast, and returns its exit code and its standard output.
	Plugin func(ctx context.Context, args ...string) (int, string)
	// Dial connects to the address of a Pod.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Servers is the size of the NatsCluster with JWT accounts.
	Servers int
	// Patience limits each wait for something that must happen.
	Patience time.Duration
	// Resync is how long the operators can take to notice a changed Secret.
	Resync time.Duration
}

// An Installation is the manifests on a Site, with data and working clients.
type Installation struct {
	Site

	manifests manifests
	// before is the inventory, and issued has the credentials of each login, from before the current mistake.
	before inventory.Inventory
	issued map[string]credentials
	// writes counts the rounds of writes, so that each has other contents.
	writes int
}

// Install applies the manifests, and writes data.
func Install(t *testing.T, site Site) *Installation {
	t.Helper()
	in := &Installation{Site: site, manifests: must.Return(readManifests(site.Servers))(t)}
	must.Succeed(t, in.apply(t.Context(), in.manifests, clientSide))
	must.Succeed(t, in.await(t.Context(), "the installation to be Ready", in.checkReady))
	must.Succeed(t, in.advance(t.Context()))
	return in
}

// A mistake is something that a user does wrong, and then undoes.
type mistake interface {
	fmt.Stringer
	// commit makes the mistake, and checks what must hold while it lasts.
	commit(ctx context.Context, in *Installation) (consequences, error)
}

// consequences describes what a mistake has done, as far as that affects its undoing.
type consequences struct {
	// needsServerSide is true if a client-side apply cannot remove the fields that the commit has added, because the
	// object has only ever been applied on the server.
	needsServerSide bool
	// touched names the objects that were deleted or edited, as KIND/NAME.
	touched []string
	// added has the objects that the earlier manifests lack, and that the revert therefore prunes.
	added manifests
	// remark is logged.
	remark string
}

// Count returns HOLDFAST_MISTAKES, or the given number if that is not set.
func Count(t *testing.T, otherwise int) int {
	t.Helper()
	text := os.Getenv("HOLDFAST_MISTAKES")
	if text == "" {
		return otherwise
	}
	return must.Return(strconv.Atoi(text))(t)
}

// ExpectDeletionsUndone makes the given number of random deletions, and undoes each.
func (in *Installation) ExpectDeletionsUndone(t *testing.T, count int) {
	t.Helper()
	in.run(t, count, func(number int, random *rand.Rand) mistake { return chooseDeletion(number, random, in.manifests) })
}

// ExpectEditsUndone makes the given number of random edits, and undoes each.
func (in *Installation) ExpectEditsUndone(t *testing.T, count int) {
	t.Helper()
	in.run(t, count, func(_ int, random *rand.Rand) mistake { return chooseEdit(random, in.manifests) })
}

func (in *Installation) run(t *testing.T, count int, choose func(int, *rand.Rand) mistake) {
	t.Helper()
	for number := 1; number <= count; number++ {
		random := rand.New(rand.NewPCG(tier.Seed(), uint64(number))) //nolint:gosec // a seed must repeat a run
		m := choose(number, random)
		mode := pick(random, []applyMode{clientSide, serverSide})

		isUndone := true
		t.Run(fmt.Sprintf("%03d", number), func(t *testing.T) {
			t.Logf("HOLDFAST_SEED=%d: %s; undone by kubectl %s", tier.Seed(), m, strings.Join(mode, " "))
			done, err := m.commit(t.Context(), in)
			if done.remark != "" {
				t.Log(done.remark)
			}
			if err != nil {
				t.Error("while the mistake lasts:", err)
			}

			if err := in.undo(t.Context(), done, mode); err != nil {
				t.Error("after the revert:", err)
				isUndone = in.salvage(t.Context()) == nil
			}
		})
		if !isUndone {
			t.Fatal("the installation does not recover, so every later mistake would fail")
		}
	}
}

// undo reverts the commit, and checks that everything is back.
func (in *Installation) undo(ctx context.Context, done consequences, mode applyMode) error {
	if done.needsServerSide {
		mode = serverSide
	}
	if err := in.apply(ctx, in.manifests, mode); err != nil {
		return err
	}
	if err := in.delete(ctx, done.added); err != nil {
		return err
	}

	err := in.await(ctx, "everything to be back", func(ctx context.Context) error {
		if err := in.checkReady(ctx); err != nil {
			return err
		}
		if err := in.checkAccess(ctx, probes); err != nil {
			return err
		}
		if err := in.checkEarlierCredentials(ctx, done.touched); err != nil {
			return err
		}
		return in.checkInventory(ctx, done.touched)
	})
	if err != nil {
		return err
	}
	return in.advance(ctx)
}

// salvage tries to get a working installation after a failure, so that one run can find several faults.
func (in *Installation) salvage(ctx context.Context) error {
	if err := in.apply(ctx, in.manifests, clientSide); err != nil {
		return err
	}
	if err := in.await(ctx, "the installation to be Ready", in.checkReady); err != nil {
		return err
	}
	return in.advance(ctx)
}

// advance has the clients write more data, and records the state that the next mistake must not harm.
func (in *Installation) advance(ctx context.Context) error {
	in.writes++
	if err := in.await(ctx, "the clients to write", in.write); err != nil {
		return err
	}

	return in.await(ctx, "the inventory", func(ctx context.Context) (err error) {
		if err := in.checkAccess(ctx, probes); err != nil {
			return err
		}
		in.issued, err = in.readAllCredentials(ctx)
		if err == nil {
			in.before, err = in.takeInventory(ctx)
		}
		return err
	})
}

const pollInterval = 500 * time.Millisecond

// await waits until check returns nil. what completes the sentence "waiting for".
func (in *Installation) await(ctx context.Context, what string, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, in.Patience)
	defer cancel()
	if err := poll.Until(ctx, pollInterval, check); err != nil {
		return fmt.Errorf("waiting for %s: %w", what, err)
	}
	return nil
}

// An applyMode is the arguments of kubectl that apply manifests.
type applyMode []string

var (
	clientSide = applyMode{"apply"}
	serverSide = applyMode{"apply", "--server-side"}
)

// apply runs kubectl once. A client-side apply reads an object and then patches it, and fails if a deletion completes
// in between. No operator can prevent that, so apply then runs the command again, as the error tells a user to.
func (in *Installation) apply(ctx context.Context, objects manifests, mode applyMode) error {
	err := in.kubectl(ctx, objects, mode...)
	if err != nil && strings.Contains(err.Error(), "(NotFound): error when applying patch") {
		return in.kubectl(ctx, objects, mode...)
	}
	return err
}

// delete requests the deletions in their order, and waits for none, as a prune does.
func (in *Installation) delete(ctx context.Context, objects manifests) error {
	if len(objects) == 0 {
		return nil
	}
	return in.kubectl(ctx, objects, "delete", "--wait=false", "--ignore-not-found")
}

var warning = regexp.MustCompile(`(?m)^Warning: .*\n`)

func (in *Installation) kubectl(ctx context.Context, objects manifests, args ...string) error {
	command := exec.CommandContext(ctx, in.Kubectl, append([]string{"--kubeconfig", in.Kubeconfig}, args...)...)
	command.Args = append(command.Args, "-f", "-")
	command.Stdin = strings.NewReader(objects.text())
	var refusals strings.Builder
	command.Stderr = &refusals
	if err := command.Run(); err != nil {
		return fmt.Errorf("kubectl %s: %w: %s", strings.Join(args, " "), err, warning.ReplaceAllString(refusals.String(), ""))
	}
	return nil
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }
