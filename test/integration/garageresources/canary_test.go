//go:build integration

package garageresources

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/go-logr/logr/funcr"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// echo answers a request that contains the word echo with an error that repeats its body and token.
func echo(request *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(request.Body)
	request.Body = io.NopCloser(bytes.NewReader(body))
	seen := string(body) + strings.TrimPrefix(request.Header.Get("Authorization"), "Bearer")
	if !strings.Contains(seen, "echo") {
		return http.DefaultTransport.RoundTrip(request)
	}
	reply, err := json.Marshal(map[string]string{"code": "InvalidRequest", "message": seen})
	return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(bytes.NewReader(reply))}, err
}

func TestNoSecretLeaves(t *testing.T) {
	t.Parallel()
	const canary = "ca9a71ca9a71" // also valid in a hexadecimal secret key
	var logged sync.Map
	f := newFixture(t, 0)
	f.log = funcr.New(func(_, line string) { logged.Store(line, true) }, funcr.Options{})
	f.startOperator(nil, roundTripper(echo))
	f.startServer()
	id := func() string { return "GK" + managed.RandomHex(12) }
	valid := canary + managed.RandomHex(26)
	var published []any

	const invalid, notReady = v1beta1.ReasonInvalidSpec, v1beta1.ReasonSecretNotReady
	fromSecret := func(name, id, secret string) string {
		f.CreateSecret(name, map[string]string{"access-key-id": id, "secret-access-key": secret})
		return "importKey: {secretRef: {name: " + name + "}}"
	}
	existing, err := realgarage.NewBucket(t.Context(), f.server, "existing")
	f.Must(err)

	cases := map[string]struct{ spec, reason string }{
		"generated":        {spec: "secretTemplate: {additionalData: {a: " + canary + "}}", reason: v1beta1.ReasonSynced},
		"inline":           {spec: fmt.Sprintf(inlineKey, id(), valid), reason: v1beta1.ReasonSynced},
		"inline-malformed": {spec: fmt.Sprintf(inlineKey, id(), canary+"é"+canary), reason: invalid},
		"inline-echoed":    {spec: fmt.Sprintf(inlineKey, id(), canary+`"<echo>\`), reason: invalid},
		"inline-wrong":     {spec: fmt.Sprintf(inlineKey, existing.AccessKey, valid), reason: v1beta1.ReasonKeyConflict},
		"malformed":        {spec: fromSecret("s1", id(), canary+"\x01"+canary), reason: notReady},
		"swapped":          {spec: fromSecret("s2", valid, id()), reason: notReady},
		"joined":           {spec: fromSecret("s3", id()+":"+valid, "unused"), reason: notReady},
		"bad-type": {
			spec: "secretTemplate: {type: kubernetes.io/dockerconfigjson, " +
				"additionalData: {.dockerconfigjson: " + canary + "}}",
			reason: v1beta1.ReasonReconcileFailed,
		},
	}

	for name, c := range cases {
		f.apply(keyKind, name, "%s", c.spec)
	}
	for name, c := range cases {
		f.await(keyKind, name, c.reason)
		published = append(published, f.key(name))
	}

	for name, token := range map[string]string{"wrong": canary, "echoed": canary + "echo", "spaced": canary + " \x01x"} {
		f.CreateSecret(name, map[string]string{"admin-token": token})
		f.apply(clusterKind, name, "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: %s}}", f.server.Admin, name)
		f.await(clusterKind, name, v1beta2.ReasonReconcileFailed)
		published = append(published, env.Get(f, name, &v1beta2.GarageCluster{}).Status)
	}

	for _, field := range []string{"adminApiEndpoint", "s3Endpoint"} {
		f.Expect(f.Client.Patch(t.Context(), f.Object(clusterKind, "garage"), mergePatch(
			`{"spec":{"connectTo":{"`+field+`":"http://user:`+canary+`@host"}}}`))).To(failWith("should match"))
	}

	f.apply(v1beta1.KindGarageAdminToken, "admin", "")
	f.await(v1beta1.KindGarageAdminToken, "admin", v1beta1.ReasonTokenNotUsed)
	f.awaitEvent(v1beta1.ReasonTokenNotUsed, "")

	var events corev1.EventList
	f.Must(f.Client.List(t.Context(), &events, client.InNamespace(f.Namespace)))
	published = append(published, events, env.Get(f, "admin", &v1beta1.GarageAdminToken{}).Status)
	for line := range logged.Range {
		published = append(published, line)
	}

	text, err := json.Marshal(published)
	f.Must(err)
	f.Expect(string(text)).To(gomega.And(gomega.ContainSubstring("[secret key]"), gomega.ContainSubstring("[token]")))

	for _, secret := range []string{
		canary, realgarage.Token, existing.SecretKey,
		f.secret("generated")["secret-access-key"], f.secret("admin")["admin-token"],
	} {
		f.Expect(string(text)).NotTo(gomega.ContainSubstring(secret))
	}
}
