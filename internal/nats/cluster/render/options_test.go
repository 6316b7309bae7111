package render_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestExtraConfigRejectsManagedKeysByName(t *testing.T) {
	for _, tc := range []struct{ inline, secret, want string }{
		{`{"max_connections":1,"jetstream":{"max_outstanding_catchup":1}}`, `authorization: {token: s3cret}`, ""},
		{`{"server_name":"x"}`, `{}`, "inline: server_name is managed"},
		{`{"Port":1}`, `{}`, "Port must be in lower case"},
		{`{"jetstream":{"StoreDir":"/x"}}`, `{}`, "jetstream.StoreDir is managed"},
		{`{"jetstream":false}`, `{}`, "jetstream must be enabled in the spec"},
		{`{"gateway":{}}`, `{}`, "gateway must be enabled in the spec"},
		{`{"accounts":{"A":{"users":[null]}}}`, `{}`, "accounts contains null"},
		{`{}`, `system_account: s3cret`, "secretKeyRef: system_account is managed"},
		{`{}`, `jetstream: {key: s3cret}`, "jetstream is already set"},
		{`{"debug":true}`, `debug: false`, "debug is already set"},
		{`{"jetstream":{"EK":"s3cret","prev_key":"s3cret","tpm":{"srk_password":"s3cret"}}}`, `{}`, ""},
		{`{"jetstream":{"key":"s3cret","ek":"s3cret"}}`, `{}`, "must be one string"},
		{`{"authorization":{"users":[{"user":"a","Pass":"s3cret"}]}}`, `{}`, ""},
		{`{"cluster":{"no_advertise":true,"authorization":{"user":"a","password":"s3cret"}}}`, `{}`, ""},
		{`{"ocsp":{"url":"https://a:s3cret@host"}}`, `{}`, ""},
		{`{"authorization":{"token":"s3cret"}}`, `authorization: {timeout: 1}`, "authorization is already set"},
		{`{}`, `Xs3cret: 1`, "a top-level key must be in lower case"},
		{`{}`, `s3cret:`, "a top-level key contains null"},
		{`{}`, `authorization { token = s3cret }`, "must be a YAML or JSON mapping"},
	} {
		out, err := render.Render(with(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.ExtraConfig.Inline, spec.ExtraConfig.SecretKeyRef.Name = patch(tc.inline), "extra"
			in.SecretConfig = []byte(tc.secret)
		}))
		public := string(documents(t, out))
		if err != nil {
			public = err.Error()
		}
		if (err == nil) != (tc.want == "") || !strings.Contains(public, tc.want) || strings.Contains(public, "s3cret") {
			t.Errorf("%+v: %s", tc, public)
		}
	}
}

func TestResolverOfALeafNode(t *testing.T) {
	preload := map[string]string{"A": "jwt"}
	for name, tc := range map[string]struct {
		resolver v1beta1.ResolverKind
		preloads map[string]string
		pvc      bool
		want     string
	}{
		"no preload":            {"", nil, true, `"type": "cache"`},
		"no preload, Full":      {v1beta1.ResolverFull, nil, false, `"type": "full"`},
		"preload":               {"", preload, true, `"type": "full"`},
		"preload without a PVC": {"", preload, false, "volumeClaimTemplate: is required"},
		"preload, Cache":        {v1beta1.ResolverCache, preload, false, `"type": "cache"`},
	} {
		out, err := render.Render(with(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.Auth, spec.LeafRemotes = &v1beta1.Auth{Resolver: tc.resolver}, []v1beta1.LeafRemote{{}}
			in.Trust, in.Preloads = &render.Trust{SystemAccount: "SYS"}, tc.preloads
			if !tc.pvc {
				spec.JetStream = nil
			}
		}))
		var got string
		if err != nil {
			got = err.Error()
		} else {
			got = string(out.Servers[0].Config)
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestCordonChangesOnlyOneConfigMap(t *testing.T) {
	in := with(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) { spec.ServerTags = map[string]string{"az": "1"} })
	before := mustRender(t, in)
	in.Cordoned = "demo-1"
	after := mustRender(t, in)
	cordoned := &after.Servers[1]
	if text := strings.Join(strings.Fields(string(cordoned.Config)), ""); !strings.Contains(text,
		`["az:1","!jetstream"]`) {
		t.Error(text)
	}
	if again, err := render.Cordon(cordoned.ConfigMap); err != nil || !cmp.Equal(again, cordoned.ConfigMap) {
		t.Errorf("cordoned twice: %v, %v", again, err)
	}
	cordoned.ConfigMap.Data = before.Servers[1].ConfigMap.Data
	if diff := cmp.Diff(string(documents(t, before)), string(documents(t, after))); diff != "" {
		t.Error(diff)
	}
}

func TestWithoutRemotesKeepsTheOthers(t *testing.T) {
	remotes := []render.LeafRemote{
		{Connection: client.ObjectKey{Namespace: "hub", Name: "a.creds"}, URLs: []string{"tls://a"}, Credentials: []byte{}},
		{Connection: client.ObjectKey{Namespace: "hub", Name: "b.1"}, URLs: []string{"tls://b"}, CA: []byte("x")},
		{Connection: client.ObjectKey{Namespace: "hub", Name: "c"}, URLs: []string{"tls://c"}},
	}
	out, err := render.Render(with(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
		spec.LeafRemotes, in.LeafRemotes = make([]v1beta1.LeafRemote, len(remotes)), remotes
	}))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"hub/a.creds", "hub/b.1", "hub/c"} {
		next, dropped := render.WithoutRemotes(out.Servers[0].ConfigMap, func(key client.ObjectKey) bool {
			return key == remotes[i].Connection
		})
		text := next.Data[render.ConfigKey]
		if !cmp.Equal(dropped, []string{want}) || strings.Count(text, "tls://") != 2 ||
			strings.Contains(text, remotes[i].URLs[0]) || strings.Contains(text, out.Revision) {
			t.Errorf("dropped %v, want %s: %s", dropped, want, text)
		}
	}
}
