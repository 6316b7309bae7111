package links

import (
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// leaf is a leaf node with one remote and the objects that it refers to.
type leaf struct {
	Resolver
	remote     *v1beta1.LeafRemote
	connection natsv1beta1.NatsConnection
	account    natsv1beta1.NatsAccountTrust
}

func newLeaf(operator *testjwt.Operator) *leaf {
	id := metav1.ObjectMeta{Namespace: "edge", Name: "x"}
	ref := natsv1beta1.ObjectReference{Name: "x"}
	l := &leaf{}
	app := operator.Account("APP", nil)
	l.Cluster = &v1beta1.NatsCluster{ObjectMeta: id}
	l.Trust = &render.Trust{OperatorJWT: operator.JWT}
	l.Cluster.Spec.LeafRemotes = []v1beta1.LeafRemote{{ConnectionRef: ref, LocalAccountTrustRef: ref}}
	l.remote = &l.Cluster.Spec.LeafRemotes[0]
	l.connection.ObjectMeta = id
	l.connection.Spec.Servers = []string{"tls://hub:7422"}
	l.account.ObjectMeta = id
	l.account.Spec = natsv1beta1.NatsAccountTrustSpec{PublicKey: app.Key, JWT: app.JWT}
	return l
}

func TestResolveBlocksUnusableReferences(t *testing.T) {
	const invalid, notReady = v1beta1.ReasonInvalidReference, v1beta1.ReasonReferenceNotReady
	scheme := runtime.NewScheme()
	operator := testjwt.NewOperator("main")
	utilruntime.Must(natsv1beta1.AddToScheme(scheme))
	utilruntime.Must(corev1.AddToScheme(scheme))

	preloading := func(token string) func(*leaf) {
		return func(l *leaf) {
			l.Cluster.Spec.Auth = &v1beta1.Auth{AccountTrustRefs: []natsv1beta1.ObjectReference{{Name: "x"}}}
			l.account.Spec.JWT = token
		}
	}

	for name, tc := range map[string]struct {
		change func(*leaf)
		want   string
		cause  string
	}{
		"valid":                  {change: func(*leaf) {}},
		"public key only":        {change: func(l *leaf) { l.account.Spec.JWT = "" }},
		"connection not granted": {change: func(l *leaf) { l.remote.ConnectionRef.Namespace = "hub" }},
		"account not granted": {
			change: func(l *leaf) { l.remote.LocalAccountTrustRef.Namespace = "hub" },
			want:   v1beta1.ReasonReferenceNotPermitted, cause: "NatsReferenceGrant",
		},
		"connection missing": {
			change: func(l *leaf) { l.connection.Name = "y" },
			want:   v1beta1.ReasonReferenceNotFound, cause: "natsconnections",
		},
		"Secret missing": {
			change: func(l *leaf) { l.connection.Spec.Credentials.SecretKeyRef.Name = "y" },
			want:   notReady, cause: "/y does not exist",
		},
		"account not signed yet": {
			change: func(l *leaf) { l.account.Spec.AccountRef.Name = "y" },
			want:   notReady, cause: "NatsAccount y",
		},
		"password in the URL": {
			change: func(l *leaf) { l.connection.Spec.Servers[0] = "tls://a:s3cret@hub" },
			want:   invalid, cause: "servers[0] must have the form",
		},
		"mixed URLs": {
			change: func(l *leaf) { l.connection.Spec.Servers = []string{"tls://a", "wss://b"} },
			want:   invalid, cause: "servers[1] must have the form",
		},
		"JWT of another account": {
			change: func(l *leaf) { l.account.Spec.JWT = operator.System.JWT },
			want:   invalid, cause: "is for another account",
		},
		"another operator": {
			change: func(l *leaf) { l.Trust.OperatorJWT = testjwt.NewOperator("other").JWT },
			want:   invalid, cause: "is not signed by the trusted NATS operator",
		},
		"account without auth": {
			change: func(l *leaf) { l.Trust = nil },
			want:   v1beta1.ReasonInvalidSpec, cause: "must set localAccountTrustRef",
		},
		"auth without account": {
			change: func(l *leaf) { l.remote.LocalAccountTrustRef.Name = "" },
			want:   v1beta1.ReasonInvalidSpec, cause: "must set localAccountTrustRef",
		},
		"preload without a JWT": {
			change: preloading(""),
			want:   notReady, cause: "has no JWT to preload",
		},
		"unreadable preload": {
			change: preloading("x"),
			want:   invalid, cause: "cannot be read",
		},
		"signed JWT with invalid claims": {
			change: func(l *leaf) {
				addEmptyImport := func(claims *jwt.AccountClaims) { claims.Imports.Add(&jwt.Import{}) }
				app := operator.Amend(operator.Account("APP", nil), addEmptyImport)
				l.account.Spec = natsv1beta1.NatsAccountTrustSpec{PublicKey: app.Key, JWT: app.JWT}
			},
			want: invalid, cause: "is invalid",
		},
		"token": {
			change: func(l *leaf) { l.connection.Spec.Token.SecretKeyRef.Name = "token" },
			want:   invalid, cause: "cannot use a token",
		},
		"same connection twice": {
			change: func(l *leaf) { l.Cluster.Spec.LeafRemotes = []v1beta1.LeafRemote{*l.remote, *l.remote} },
			want:   v1beta1.ReasonInvalidSpec, cause: "repeats an earlier remote",
		},
	} {
		l := newLeaf(operator)
		tc.change(l)
		token := &corev1.Secret{Data: map[string][]byte{"token": []byte("s3cret")}}
		token.Namespace = l.connection.Namespace
		token.Name = "token"
		l.Client = fake.NewClientBuilder().WithScheme(scheme).WithObjects(&l.connection, &l.account, token).Build()
		l.Secrets = l.Client

		_, got := l.Resolve(t.Context())
		if got.Gate.Reason != tc.want || strings.Contains(wait.Describe(got), "s3cret") {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
		if !strings.Contains(got.Cause, tc.cause) {
			t.Errorf("%s: the cause is %q, want it to contain %q", name, got.Cause, tc.cause)
		}
	}
}

func TestGatewayStatus(t *testing.T) {
	cluster := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Name: "east"}}
	cluster.Spec.Gateway = &v1beta1.Gateway{Remotes: []v1beta1.GatewayRemote{{Name: "east"}, {Name: "west"}}}

	west := monitorapi.Gatewayz{Outbound: map[string]struct{}{"west": {}}}
	for name, tc := range map[string]struct {
		replies []monitorapi.Gatewayz
		want    string
	}{
		"no reply":           {replies: nil, want: "Unknown No server"},
		"connected":          {replies: []monitorapi.Gatewayz{west, west}, want: "True 1 of 1"},
		"one server cut off": {replies: []monitorapi.Gatewayz{west, {}}, want: "False 0 of 1"},
		"inbound only": {
			replies: []monitorapi.Gatewayz{{Inbound: map[string][]struct{}{"west": {{}}}}},
			want:    "False 0 of 1",
		},
		"learned from gossip": {
			replies: []monitorapi.Gatewayz{{Outbound: map[string]struct{}{"south": {}}}},
			want:    "False 1 of 2",
		},
	} {
		_, got := Observation{Gateways: tc.replies}.GatewayStatus(cluster)
		if !strings.HasPrefix(string(got.Status)+" "+got.Message, tc.want) {
			t.Errorf(`%s: string(got.Status)+" "+got.Message = %q, want it to start with %q; got = %+v`,
				name, string(got.Status)+" "+got.Message, tc.want, got)
		}
	}
}

func TestLeafStatus(t *testing.T) {
	const disconnected = v1beta1.ReasonRemotesDisconnected
	global := monitorapi.Leaf{IsSpoke: true, Account: "$G"}
	for name, tc := range map[string]struct {
		remotes []render.LeafRemote
		leaf    monitorapi.Leaf
		servers int
		want    string
	}{
		"connected": {
			remotes: []render.LeafRemote{{}},
			leaf:    global,
			servers: 1,
			want:    v1beta1.ReasonAllRemotesConnected,
		},
		"a server is silent": {remotes: []render.LeafRemote{{}}, leaf: global, servers: 2, want: disconnected},
		"inbound connection": {
			remotes: []render.LeafRemote{{}},
			leaf:    monitorapi.Leaf{Account: "$G"},
			servers: 1,
			want:    disconnected,
		},
		"another account": {
			remotes: []render.LeafRemote{{LocalAccount: "A"}},
			leaf:    global,
			servers: 1,
			want:    disconnected,
		},
		"one of two in the same": {remotes: []render.LeafRemote{{}, {}}, leaf: global, servers: 1, want: disconnected},
		"denied": {
			remotes: []render.LeafRemote{{Denied: "no grant"}, {}},
			leaf:    global,
			servers: 1,
			want:    v1beta1.ReasonReferenceNotPermitted,
		},
	} {
		o := Observation{Leafs: []monitorapi.Leafz{{Leafs: []monitorapi.Leaf{tc.leaf}}}}
		if _, got := o.LeafStatus(tc.remotes, tc.servers); got.Reason != tc.want {
			t.Errorf("%s: got.Reason = %q, want %q", name, got.Reason, tc.want)
		}
	}
}

func TestUnresolvedRemotesAreJudgedByTheServers(t *testing.T) {
	const problem = "Secret edge-creds does not exist."
	hub := monitorapi.Leafz{Leafs: []monitorapi.Leaf{{IsSpoke: true}}}
	for name, tc := range map[string]struct {
		replies []monitorapi.Leafz
		want    metav1.ConditionStatus
	}{
		"no reply":        {want: metav1.ConditionUnknown},
		"still connected": {replies: []monitorapi.Leafz{hub}, want: metav1.ConditionUnknown},
		"refused":         {replies: []monitorapi.Leafz{hub, {}}, want: metav1.ConditionFalse},
	} {
		got := Observation{Leafs: tc.replies}.UnresolvedLeafStatus(1, problem)
		if got.Status != tc.want || !strings.HasSuffix(got.Message, problem) {
			t.Errorf("%s: condition = %+v, want %s with the problem", name, got, tc.want)
		}
	}
}
