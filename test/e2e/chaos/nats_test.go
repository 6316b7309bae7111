//go:build linux && e2e

package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func natsSystem() system {
	const store = "data/jetstream/jetstream/*/"
	return system{
		operator: framework.NATS().WithStandby(), memberLabel: natscluster.LabelServer, container: "nats",
		servingLabel: natscluster.LabelServer,
		kinds: []client.ObjectList{
			&natscluster.NatsClusterList{}, &natsjetstream.NatsStreamList{}, &natsauth.NatsOperatorList{},
			&natsauth.NatsSystemAccountList{}, &natsauth.NatsAccountList{}, &natsauth.NatsUserList{},
		},
		cluster: func(namespace string) client.Object {
			return &natscluster.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "demo"}}
		},
		backupSource: "nats: [{connectionRef: {name: orders}}]",
		pruned:       []string{"natscluster/demo", "natsstream/ledger-0", "natsuser/guest"},
		conditions:   []string{natscluster.ConditionSettled},
		// The pattern has the numbered streams, ledger-origin and ledger-mirror. A work queue or Interest stream keeps the
		// bytes of consumed messages, whose damage no scan reports and no repair removes.
		fragile: []string{store + "streams/ledger-[0-9om]*/msgs/*.blk", store + "_js_/*/snapshots/*"},
		install: func(r *run) {
			r.Must(r.Use(r.Context(),
				r.operator.With("jetstream").With("auth", "auth.systemConnection="+r.Namespace+"/auth-controller")))
		},
		startLoad: func(r *run) *ledger.Client {
			url := r.UpToDate(time.Minute).Status.Endpoints.Client
			load, err := r.StartLedger(r.Context(), r.Namespace, url, "--rate=3", "--duplicates=3h", "--all-kinds",
				"--habits", "--mqtt=tcp://demo-mqtt:1883", fmt.Sprint("--seed=", tier.Seed()),
				fmt.Sprint("--fragile=", !*faults))
			r.Must(err)
			return load
		},
		verifyLoad: func(r *run) ledger.Report {
			r.UntilWritesProgress(r.load)
			expectCountersRise(r)
			expectNoSuspicion(r)
			report := r.ExpectLoadIntact(r.load, ledger.Repeated, ledger.Misreported)
			expectRepeated(r, report)
			expectRefusals(r, report)
			for _, kind := range ledger.OtherKinds {
				r.history.Printf("checked %d %s", report.Whole.Count(kind), kind)
			}
			expectInterestRetention(r)
			r.history.Printf("the clients made %d changes to streams and consumers", report.Whole.Count(ledger.Edits))
			return report
		},
		verifyRecovery: expectNoSuspicion,
		replace: func(server string) []string {
			return []string{"annotate", "natscluster/demo", natscluster.AnnotationReplaceServer + "=" + server}
		},
		scan: func() []string {
			request := fmt.Sprint(common.AnnotationVerify, "=", time.Now().Unix())
			return []string{"annotate", "--overwrite", "natscluster/demo", request}
		},
		attend: liftRetentionDuringRemovals,
		rotate: rotateNATSKeys, identify: natsPublicKey, accepts: natsAccepts,
	}
}

// expectCountersRise covers the writes that belong to no listed stream: keys, counters and edits. A bucket that refuses
// every write would otherwise pass, because it has lost none.
func expectCountersRise(r *run) {
	before, err := r.load.Report(r.Context())
	r.Must(err)

	err = framework.Until(r.Context(), 3*time.Minute, "every kind of write to succeed again",
		func(ctx context.Context) (bool, string) {
			now, err := r.load.Report(ctx)
			if err != nil {
				return false, err.Error()
			}
			stalled := StalledCounters(before.Whole, now.Whole)
			return len(stalled) == 0, fmt.Sprintf("no more %q", stalled)
		})
	if err != nil {
		r.Error(err) // the data is still verified
	}
}

// expectNoSuspicion covers the differences between replicas that have no wait. A server that was away can lack messages
// of a stream whose settings or consumers have changed, so only the unedited streams fail the run.
func expectNoSuspicion(r *run) {
	cluster := &natscluster.NatsCluster{}
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "demo"}, cluster))

	for _, suspected := range cluster.Status.SuspectedStreams {
		r.history.Printf("still suspected: %s", suspected.Message)
		if !isEdited.MatchString(suspected.Stream) {
			r.Errorf("the replicas of %s differ, although no client has edited the stream", suspected.Stream)
		}
	}
}

// isEdited matches the streams of the habits, and MQTT's Interest streams, whose consumers come and go.
var isEdited = regexp.MustCompile(`^(KV_)?ledger_|^\$MQTT_(msgs|out)$`)

// expectRepeated accepts repeated deliveries only from a former leader, or from a consumer that the status has warned
// of.
func expectRepeated(r *run, report ledger.Report) {
	r.history.Printf("%d deliveries repeated", report.Faults[ledger.Repeated])
	for _, found := range r.history.UnexplainedRepeats(report.Findings, time.Now().Add(-r.history.Elapsed())) {
		r.Errorf("neither a wait nor a former leader explains this: %v", found)
	}
}

// expectRefusals accepts an update that was refused but applied only if a former leader had just returned.
func expectRefusals(r *run, report ledger.Report) {
	var explained uint64
	for _, found := range report.Findings {
		if found.Kind != ledger.Misreported {
			continue
		}

		// The load generator runs on this machine, so it has the same clock.
		if r.history.HasFormerLeader(r.history.Elapsed() - time.Since(found.At)) {
			explained++
		} else {
			r.history.Printf("no freeze or partition had just ended: %v", found)
		}
	}

	r.history.Printf("%d updates were refused by a former leader, but applied", explained)
	if all := report.Faults[ledger.Misreported]; all > explained {
		r.Errorf("%d other updates were refused but applied", all-explained)
	}
}

// rotateNATSKeys stores the operator's next signing key, and deletes the guest so that it returns with a new key.
func rotateNATSKeys(r *run) {
	pair, err := nkeys.CreateOperator()
	r.Must(err)
	seed, err := pair.Seed()
	r.Must(err)
	name := fmt.Sprint("signing-", len(r.rotations))
	r.Must(r.kubectl("create", "secret", "generic", name, "--from-literal=seed="+string(seed)))
	r.Must(r.kubectl("delete", "natsuser/guest", "--wait=false", "--ignore-not-found"))
}

func natsPublicKey(secret map[string][]byte) string {
	pair, err := nkeys.ParseDecoratedUserNKey(secret["user.creds"])
	if err != nil {
		return ""
	}
	key, _ := pair.PublicKey()
	return key
}

type dialFunc func(network, address string) (net.Conn, error)

func (dial dialFunc) Dial(network, address string) (net.Conn, error) { return dial(network, address) }

func natsConnect(ctx context.Context, r *run, host string, secret map[string][]byte) (*nats.Conn, error) {
	dial := dialFunc(func(network, address string) (net.Conn, error) { return r.Cluster.Dial(ctx, network, address) })
	return nats.Connect(host, nats.SetCustomDialer(dial), nats.SkipHostLookup(), nats.NoReconnect(),
		nats.IgnoreDiscoveredServers(), nats.UserCredentialBytes(secret["user.creds"]), nats.Timeout(5*time.Second))
}

func natsAccepts(ctx context.Context, r *run, ip string, secret map[string][]byte) (bool, error) {
	conn, err := natsConnect(ctx, r, ip, secret)
	conn.Close()
	if errors.Is(err, nats.ErrAuthorization) {
		return false, nil
	}
	return err == nil, err
}
