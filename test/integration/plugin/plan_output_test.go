//go:build integration

package plugin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/cli"
)

// numbered returns manifests whose names are the prefix and a number. The number also replaces # in the spec.
func numbered(count int, kind, prefix, spec string) string {
	var text strings.Builder
	for i := range count {
		text.WriteString(manifest(kind, fmt.Sprint(prefix, i), strings.ReplaceAll(spec, "#", fmt.Sprint(i))))
	}
	return text.String()
}

func TestPlanOfThreeChangesAmongFiftyObjectsIsShort(t *testing.T) {
	f := newFixture(t)
	f.connectToExternalNATS()
	const demo = "connectionRef: {name: demo}"
	existing := numbered(47, "NatsStream", "s", demo)
	f.Must(f.apply(existing))
	f.await("status", 0, "NatsStream 47/47")

	file := f.file(existing + manifest("NatsStream", "new", demo) + manifest("NatsKeyValue", "new", demo) +
		manifest("NatsConsumer", "new", "streamRef: {name: s0}"))
	short := f.expect("plan -f "+file, 0, "Create stream new", "Create bucket new", "Create consumer new", "47 unchanged")
	f.Expect(strings.Count(short.stdout+short.stderr, "\n")).To(gomega.BeNumerically("<=", 20))

	f.Expect(strings.Count(f.run("plan --all -f "+file).stdout, "Nothing changes")).To(gomega.Equal(47))
}

func TestPlanNamesBadDocumentsAndContinues(t *testing.T) {
	f := newFixture(t)
	good := manifest("NatsConnection", "good", `servers: ["nats://demo.example.com:4222"]`)
	edited := func(from, to string) string { return strings.Replace(good, from, to, 1) }

	for bad, want := range map[string]string{
		edited("name: good", "generateName: a-"):       "metadata.name is required",
		edited("name: good", "name: a/b"):              "must be DNS names",
		edited("name: good", "name: 7"):                "metadata.name has a value of the wrong type",
		edited("NatsConnection", "NatsConection"):      "no kind NatsConection",
		edited("mikluko.io", "mikluko.oi"):             "no kind NatsConnection in nats.mikluko.oi",
		edited("v1beta1", "v7"):                        "no kind NatsConnection in nats.mikluko.io/v7",
		edited("good}\nspec: {", "bad}\nspec: 7 # {"):  "spec",
		"---\n{apiVersion: v1, kind: Secrett}\n":       "no kind Secrett",
		"---\npassword: CANARY\n":                      "with apiVersion and kind",
		"---\na: b\nc: d: CANARY\n":                    "invalid YAML near line 3",
		edited("good", `"a\n  None  FORGED\e[2J\x9b"`): `a\n None FORGED\x1b[2J\u009b`,
	} {
		file := f.file(bad + good)
		f.expect("plan -f "+file, cli.ExitNo, " in "+file+":2 Rejected", want, "/good Create good")
		for _, format := range []string{"", "-o json", "-o yaml"} {
			r := f.run("plan -f " + file + " " + format)
			f.Expect(r.code).To(gomega.Equal(cli.ExitNo), r.String())
			f.Expect(r.stdout + r.stderr).NotTo(gomega.MatchRegexp(`CANARY|\x1b|\x{9b}|\n  None`))
		}
	}

	// An object that the plugin cannot plan is an error, which does not hide the others either.
	file := f.file(manifest("NatsCluster", "demo", "version: 2.15.4, replicas: 3") + good)
	f.expect("plan -f "+file, cli.ExitError, "/good Create good", "error: "+file+":2: NatsCluster demo: no Deployment")
}
