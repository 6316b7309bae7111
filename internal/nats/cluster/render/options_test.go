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
		{
			inline: `{"max_connections":1,"jetstream":{"max_outstanding_catchup":1}}`,
			secret: `authorization: {token: s3cret}`,
			want:   "",
		},
		{inline: `{"max_payload":1}`, secret: `{}`, want: "set spec.maxPayload instead"},
		{inline: `{"server_name":"x"}`, secret: `{}`, want: "inline: server_name is managed"},
		{inline: `{"Port":1}`, secret: `{}`, want: "Port must be in lower case"},
		{inline: `{"jetstream":{"StoreDir":"/x"}}`, secret: `{}`, want: "jetstream.StoreDir is managed"},
		{inline: `{"jetstream":false}`, secret: `{}`, want: "jetstream must be enabled in the spec"},
		{inline: `{"gateway":{}}`, secret: `{}`, want: "gateway must be enabled in the spec"},
		{inline: `{"accounts":{"A":{"users":[null]}}}`, secret: `{}`, want: "accounts contains null"},
		{inline: `{}`, secret: `system_account: s3cret`, want: "secretKeyRef: system_account is managed"},
		{inline: `{}`, secret: `jetstream: {key: s3cret}`, want: "jetstream is already set"},
		{inline: `{"debug":true}`, secret: `debug: false`, want: "debug is already set"},
		{
			inline: `{"jetstream":{"EK":"s3cret","prev_key":"s3cret","tpm":{"srk_password":"s3cret"}}}`,
			secret: `{}`,
			want:   "",
		},
		{inline: `{"jetstream":{"key":"s3cret","ek":"s3cret"}}`, secret: `{}`, want: "must be one string"},
		{inline: `{"authorization":{"users":[{"user":"a","Pass":"s3cret"}]}}`, secret: `{}`, want: ""},
		{
			inline: `{"cluster":{"no_advertise":true,"authorization":{"user":"a","password":"s3cret"}}}`,
			secret: `{}`,
			want:   "",
		},
		{inline: `{"ocsp":{"url":"https://a:s3cret@host"}}`, secret: `{}`, want: ""},
		{
			inline: `{"authorization":{"token":"s3cret"}}`,
			secret: `authorization: {timeout: 1}`,
			want:   "authorization is already set",
		},
		{inline: `{}`, secret: `Xs3cret: 1`, want: "a top-level key must be in lower case"},
		{inline: `{}`, secret: `s3cret:`, want: "a top-level key contains null"},
		{inline: `{}`, secret: `authorization { token = s3cret }`, want: "must be a YAML or JSON mapping"},
	} {
		out, err := render.Render(quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.ExtraConfig.Inline = patch(tc.inline)
			spec.ExtraConfig.SecretKeyRef.Name = "extra"
			in.SecretConfig = []byte(tc.secret)
		}))
		public := string(documents(t, out))
		if err != nil {
			public = err.Error()
		}

		if succeeded := err == nil; succeeded != (tc.want == "") {
			t.Errorf("%+v: err = %v, want success: %t", tc, err, tc.want == "")
		}
		if !strings.Contains(public, tc.want) {
			t.Errorf("%+v: public = %q, want it to contain %q", tc, public, tc.want)
		}
		if strings.Contains(public, "s3cret") {
			t.Errorf("%+v: the public output leaks the secret: %q", tc, public)
		}
	}
}

func TestLogsElsewhere(t *testing.T) {
	for _, tc := range []struct {
		inline, secret string
		want           bool
	}{
		{inline: `{"syslog":false,"log_file":""}`, secret: `{}`, want: false},
		{inline: `{"log_file":"/data/log"}`, secret: `{}`, want: true},
		{inline: `{}`, secret: `remote_syslog: udp://logs:514`, want: true},
	} {
		out, err := render.Render(quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.ExtraConfig.Inline = patch(tc.inline)
			spec.ExtraConfig.SecretKeyRef.Name = "extra"
			in.SecretConfig = []byte(tc.secret)
		}))
		if err != nil {
			t.Fatal(err)
		}

		if got := out.Servers[0].LogsElsewhere; got != tc.want {
			t.Errorf("%+v: LogsElsewhere = %t, want %t", tc, got, tc.want)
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
		"no preload":            {resolver: "", pvc: true, want: `"type": "cache"`},
		"no preload, Full":      {resolver: v1beta1.ResolverFull, pvc: false, want: `"type": "full"`},
		"preload":               {resolver: "", preloads: preload, pvc: true, want: `"type": "full"`},
		"preload without a PVC": {resolver: "", preloads: preload, pvc: false, want: "volumeClaimTemplate: is required"},
		"preload, Cache":        {resolver: v1beta1.ResolverCache, preloads: preload, pvc: false, want: `"type": "cache"`},
	} {
		out, err := render.Render(quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.Auth = &v1beta1.Auth{Resolver: tc.resolver}
			spec.LeafRemotes = []v1beta1.LeafRemote{{}}
			in.Trust = &render.Trust{SystemAccount: "SYS"}
			in.Preloads = tc.preloads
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
			t.Errorf("%s: got %q, want it to contain %q", name, got, tc.want)
		}
	}
}

func TestCordonChangesOnlyOneConfigMap(t *testing.T) {
	in := quickstartWith(
		func(_ *render.Input, spec *v1beta1.NatsClusterSpec) { spec.ServerTags = map[string]string{"az": "1"} },
	)
	before := mustRender(t, in)
	in.Cordoned = "demo-1"
	after := mustRender(t, in)
	cordoned := &after.Servers[1]

	if text := strings.Join(strings.Fields(string(cordoned.Config)), ""); !strings.Contains(text,
		`["az:1","!jetstream"]`) {
		t.Errorf("text = %q, want it to contain %q", text, `["az:1","!jetstream"]`)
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
	out, err := render.Render(quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
		spec.LeafRemotes = make([]v1beta1.LeafRemote, len(remotes))
		in.LeafRemotes = remotes
	}))
	if err != nil {
		t.Fatal(err)
	}

	for i, want := range []string{"hub/a.creds", "hub/b.1", "hub/c"} {
		next, dropped := render.WithoutRemotes(out.Servers[0].ConfigMap, func(key client.ObjectKey) bool {
			return key == remotes[i].Connection
		})
		text := next.Data[render.ConfigKey]
		if !cmp.Equal(dropped, []string{want}) {
			t.Errorf("dropped = %q, want %q", dropped, []string{want})
		}
		if strings.Count(text, "tls://") != 2 {
			t.Errorf(`strings.Count(text, "tls://") = %v, want 2`, strings.Count(text, "tls://"))
		}
		if strings.Contains(text, remotes[i].URLs[0]) {
			t.Errorf("text = %q, want it not to contain %q", text, remotes[i].URLs[0])
		}
		if strings.Contains(text, out.Revision) {
			t.Errorf("text = %q, want it not to contain %q", text, out.Revision)
		}
	}
}
