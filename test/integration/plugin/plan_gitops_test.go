//go:build integration

package plugin

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPlanReportsALossEvenIfItCannotValidateTheEdit(t *testing.T) {
	f := newFixture(t)
	edit := f.file(withSpec(f.startOrders(), "maxMsgs: 10"))
	dir := t.TempDir()

	r := f.newShell(dir, f.kubeconfig)("TMPDIR=" + dir + "/missing kubectl holdfast plan -f " + edit)

	f.Expect(r.String()).To(exitWith(cli.ExitLoss, "writable TMPDIR", "90 messages of stream orders"))
}

func TestPlanAcceptsSecretsThatArriveWithTheChange(t *testing.T) {
	f := newFixture(t)
	secret := func(name, content string) string {
		return fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, metadata: {name: %s}, %s}\n", name, content)
	}
	account := func(seeds string) string {
		return manifest("NatsOperator", "demo", "systemAccountRef: {name: sys}") + manifest("NatsAccount", "shop",
			"operatorRef: {name: demo}, keys: {signing: [{name: a, secretKeyRef: {name: "+seeds+", key: next}}]}")
	}
	const encrypted = `data: {next: "ENC[AES256_GCM]"}, sops: {version: 3.9.0}`
	const unknown = "does not show the new values of Secret"
	f.CreateSecret("seeds", map[string]string{"old": "a"})
	seed := must.Get(must.Get(nkeys.CreateAccount()).Seed())

	f.expect("plan -f "+f.file(account("seeds")), cli.ExitNo, "does not contain")
	f.expect("plan -f "+f.file(account("seeds")+secret("seeds", "stringData: {next: "+string(seed)+"}")), 0)
	f.expect("plan -f "+f.file(account("seeds")+secret("seeds", encrypted)), cli.ExitUnknown, unknown)

	f.install("holdfast-garage", "controller.image.repository=a")
	key := "plan -f ../../../config/samples/garage-quickstart.yaml -f " +
		f.file(manifest("GarageKey", "old", "clusterRef: {name: garage}, importKey: {secretRef: {name: login}}"))
	f.expect(key, cli.ExitNo, "Secret login does not exist")
	for _, provider := range []string{
		secret("login", encrypted),
		"---\n{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: login}}\n",
		"---\n{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: login}}\n",
	} {
		f.expect(key+" -f "+f.file(provider), cli.ExitUnknown, unknown)
	}
}

func TestPlanRefusesOnlyTheSamplesThatNeedPreparation(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	f.install("holdfast-nats", "cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a")
	f.install("holdfast-garage", "controller.image.repository=a")

	refusals := map[string]string{
		"auth.yaml":                    "operatorJWT cannot be read",
		"auth-callout.yaml":            "has no xkey",
		"garage-node-local-pools.yaml": "nodeLocalPools.enabled=true",
		"production.yaml":              "automaticRecovery.enabled=true",
	}
	remote := regexp.MustCompile("://|connectTo")
	for name, objects := range env.Samples(t) {
		var text string
		for _, object := range objects {
			encoded := string(must.Get(object.MarshalJSON()))
			isRemoteCluster := strings.HasSuffix(object.GetKind(), "Cluster") && remote.MatchString(encoded)
			// A plan of these would connect to the sample's hosts.
			if !isRemoteCluster && object.GroupVersionKind().Group != natsjetstream.GroupVersion.Group {
				text += "---\n" + encoded + "\n"
			}
		}
		if text == "" {
			continue
		}

		r := f.run("plan -f " + f.file(text))
		if cause, isRefused := refusals[name]; isRefused {
			f.Expect(r.String()).To(exitWith(cli.ExitNo, cause), name)
		} else if r.code != 0 && r.code != cli.ExitUnknown {
			t.Errorf("%s: %s", name, r)
		}
	}
}
