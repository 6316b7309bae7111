//go:build integration

package plugin

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const guideTeam = "team-a"

var (
	guideBlock = regexp.MustCompile("(?ms)^( *)```(yaml|console)\n(.*?)^ *```$")
	guideFile  = regexp.MustCompile("`([a-z-]+\\.yaml)`")
)

// A teamsGuide follows docs/how-to/teams.md as the administrator of the fixture's namespace.
type teamsGuide struct {
	*fixture
	team *env.Fixture
	dir  string
	// skipped is the kind of NATS account whose sections do not apply.
	skipped string
	// unread has the sections that have not run yet.
	unread []string
	shell  func(command string) result
	garage *realgarage.Server
	// cluster is the manifest of the NatsCluster without the team.
	cluster string
}

func TestTeamsGuideWithJWTAccounts(t *testing.T) {
	g := startTeamsGuide(t, "static account")
	natsenv.Run(&g.Fixture, natsenv.NewAuth(&g.Fixture, "--resync-period=1h"))
	g.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}, systemConnectionRef: {name: system}")
	g.Create("NatsSystemAccount", "sys", "operatorRef: {name: demo}")
	g.Create("NatsOperatorTrust", "demo", "operatorRef: {name: demo}")
	for _, preset := range []string{"cluster-controller", "auth-controller"} {
		g.Create("NatsUser", preset, "accountRef: {kind: NatsSystemAccount, name: sys}", "preset: "+preset)
		g.Eventually(g.Exists).WithArguments("Secret", preset+"-creds").Should(gomega.BeTrue())
	}
	g.Await("NatsOperatorTrust", "demo", "Ready", "Mirrored")
	g.startNATS(1, ", auth: {trustRef: {name: demo}, systemCredentials: {secretKeyRef: {name: cluster-controller-creds}}}")
	g.Create("NatsConnection", "system", "servers: [nats://"+g.server()+"]",
		"credentials: {secretKeyRef: {name: auth-controller-creds}}")

	g.expectPageWorks(func() nats.Option {
		return nats.UserCredentialBytes(env.Get(g.team, "app-creds", &corev1.Secret{}).Data["user.creds"])
	})
}

func TestTeamsGuideWithStaticAccounts(t *testing.T) {
	tier.FullOnly(t)
	g := startTeamsGuide(t, "JWT account")
	g.CreateSecret("other", map[string]string{"password": "secret"})
	g.cluster = g.startNATS(1,
		", staticAuth: {accounts: [{name: other, users: [{name: other, passwordSecretRef: {name: other, key: password}}]}]}")

	g.expectPageWorks(func() nats.Option {
		return nats.UserInfo(guideTeam, string(env.Get(g.team, "nats", &corev1.Secret{}).Data["password"]))
	})
}

func startTeamsGuide(t *testing.T, skipped string) *teamsGuide {
	t.Helper()
	f := newPlatform(t)
	g := &teamsGuide{
		fixture: f, team: f.In(guideTeam), dir: t.TempDir(), skipped: skipped, garage: garageenv.StartServer(f.Test, nil),
	}
	g.shell = f.newShell(g.dir, env.Kubeconfig(t, f.Env.Config, "default"))
	page, err := os.ReadFile("../../../docs/how-to/teams.md")
	f.Must(err)
	g.unread = regexp.MustCompile("(?m)^#+ ").Split(strings.ReplaceAll(string(page), "platform", f.Namespace), -1)

	garageenv.Run(&f.Fixture, garageenv.NewProgram(t))
	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	f.Create("GarageCluster", "garage", fmt.Sprintf(
		"connectTo: {adminApiEndpoint: %q, s3Endpoint: %q, adminTokenSecretRef: {name: token}}", g.garage.Admin, g.garage.S3))
	f.Create("GarageBucket", "bystander", "clusterRef: {name: garage}")
	return g
}

func (g *teamsGuide) server() string { return g.kubelet.Addr("demo-0-0") + ":4222" }

// Dial stands in for the cluster's Service, because the controllers have no cluster DNS here.
func (g *teamsGuide) Dial(network, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(g.Context(), network, g.server())
}

// expectPageWorks runs the page, and checks with real clients what each part promises. login returns the team's login.
func (g *teamsGuide) expectPageWorks(login func() nats.Option) {
	streams := natsenv.NewJetStream(&g.Fixture)
	streams.JetStream.Dialer = func(string) nats.CustomDialer { return g }
	natsenv.Run(&g.Fixture, streams)

	g.runUntil("Check a team's access and usage")
	secret := env.Get(g.team, "app", &corev1.Secret{}).Data
	uploads := realgarage.Bucket{
		Name: "uploads", AccessKey: string(secret["access-key-id"]), SecretKey: string(secret["secret-access-key"]),
	}
	put := func() error { return uploads.Put(g.Context(), g.garage, "hello", make([]byte, 2048)) }
	g.Must(put())
	credentials := login()
	conn, err := nats.Connect(g.server(), credentials, nats.NoReconnect(), nats.Timeout(time.Minute))
	g.Must(err)
	defer conn.Close()
	g.ok(conn.Request("orders.new", []byte("hello"), time.Minute))

	// Without access, these can neither delete their data nor block the deletion of the namespace.
	g.runUntil("End a team's access")
	g.team.Create("NatsConsumer", "worker", "streamRef: {name: orders}")
	g.team.Create("GarageBucket", "scratch", "clusterRef: {name: garage, namespace: "+g.Namespace+"}",
		"deletionPolicy: Delete, deleteContents: true")
	g.team.Await("NatsConsumer", "worker", "Ready", "Synced")
	g.team.Await("GarageBucket", "scratch", "Ready", "Synced")

	g.runUntil("Delete a team's namespace")
	g.Eventually(put).Should(gomega.MatchError(gomega.ContainSubstring("403 Forbidden")))
	g.Eventually(conn.IsClosed).Should(gomega.BeTrue())
	g.Eventually(func() []string { return strings.Split(g.run("status -n "+guideTeam).String(), "Next") }, 3*time.Minute).
		Should(gomega.And(gomega.HaveLen(3), gomega.ContainElement(gomega.ContainSubstring("NatsConsumer "+guideTeam))),
			"one remedy for Garage, and one for NATS")

	g.runUntil("Delete a former team's data")
	_, err = nats.Connect(g.server(), credentials, nats.Timeout(time.Minute))
	g.Expect(err).To(gomega.MatchError(gomega.MatchRegexp("(?i)authorization violation|revoked")))
	kept := g.usage("-A")
	g.Expect(kept.Undeclared).To(gomega.BeEmpty())
	g.Expect(kept.Garage).To(gomega.ConsistOf(gomega.HaveField("Bytes.Used", int64(2048))))
	g.Expect(kept.JetStream).To(gomega.ConsistOf(gomega.HaveField("Messages", int64(1))))
	g.Expect(g.Exists("NatsConsumer", "orders-worker")).To(gomega.BeTrue())

	g.runUntil("Delete the static account")
	g.save("demo.yaml", g.cluster)
	g.runUntil("Let a team own its NatsAccounts")
	g.Eventually(func() string { return g.run("usage -A").String() }).
		Should(gomega.And(exitWith(0), gomega.Not(gomega.ContainSubstring(guideTeam))))
	g.awaitIdle("demo")

	admin, err := adminapi.New(g.garage.Admin, realgarage.Token, nil)
	g.Must(err)
	g.Expect(admin.ListBuckets(g.Context())).To(gomega.ConsistOf(
		gomega.HaveField("GlobalAliases", []string{"bystander"}), gomega.HaveField("GlobalAliases", []string{"scratch"})))
	g.Expect(admin.ListKeys(g.Context())).To(gomega.BeEmpty())
	g.Expect(strings.Join(g.unread, "")).NotTo(gomega.ContainSubstring("```"))
}

// sideTrips are the sections that need what this team lacks: a successor in its namespace, and a backup schedule.
var sideTrips = []string{"Reuse a former team's namespace name", "Delete the backups of the data"}

// runUntil runs the sections before the one with the heading. It saves each manifest under the name that precedes it.
func (g *teamsGuide) runUntil(heading string) {
	g.Helper()
	end := slices.IndexFunc(g.unread, func(section string) bool { return strings.HasPrefix(section, heading+"\n") })
	g.Expect(end).To(gomega.BeNumerically(">=", 0), "the page has no heading %q", heading)
	for _, section := range g.unread[:end] {
		title, _, _ := strings.Cut(section, "\n")
		if strings.Contains(title, g.skipped) || slices.Contains(sideTrips, title) {
			continue
		}
		for _, at := range guideBlock.FindAllStringSubmatchIndex(section, -1) {
			indent := section[at[2]:at[3]]
			text := regexp.MustCompile("(?m)^"+indent).ReplaceAllString(section[at[6]:at[7]], "")
			switch {
			case section[at[4]:at[5]] == "yaml":
				names := guideFile.FindAllStringSubmatch(section[:at[0]], -1)
				g.save(names[len(names)-1][1], text)
			case strings.HasPrefix(text, "$ "):
				g.compareOutput(text)
			default:
				g.runCommands(text)
			}
		}
	}
	g.unread = g.unread[end:]
}

// save writes a manifest. It adds a fragment with static accounts to the manifest of the NatsCluster.
func (g *teamsGuide) save(name, text string) {
	if strings.HasPrefix(text, "spec:") {
		var fragment struct {
			Spec struct {
				StaticAuth struct{ Accounts []json.RawMessage }
			}
		}
		g.Must(yaml.UnmarshalStrict([]byte(text), &fragment))
		account := fragment.Spec.StaticAuth.Accounts[0]
		text = strings.Replace(g.cluster, "accounts: [", "accounts: ["+string(account)+", ", 1)
	}
	g.Must(os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o600))
}

func (g *teamsGuide) runCommands(text string) {
	g.Helper()
	text = strings.NewReplacer("NAMESPACE", guideTeam, "NAME", "uploads", "=5m", "=2m").Replace(text)
	deletesNamespace := strings.HasPrefix(text, "kubectl delete namespace")
	if deletesNamespace {
		text = strings.TrimSpace(text) + " --wait=false"
	}

	r := g.shell("set -e\n" + text)
	g.Logf("%s\n%s%s", text, r.stdout, r.stderr)
	g.Expect(r.code).To(gomega.BeZero(), g.describe)
	if deletesNamespace {
		g.emptyNamespace()
	}
}

func (g *teamsGuide) describe() string { return g.run("status -A").stdout }

// compareOutput runs commands that have a prompt. Each line that the page shows must appear, where ... is any text.
func (g *teamsGuide) compareOutput(text string) {
	g.Helper()
	for _, example := range regexp.MustCompile(`(?m)^\$ `).Split(text, -1)[1:] {
		command, shown, _ := strings.Cut(example, "\n")
		r := g.shell(command)
		g.Logf("$ %s\n%s%s", command, r.stdout, r.stderr)
		g.Expect(r.code).To(gomega.BeZero())
		for line := range strings.Lines(shown) {
			pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.Join(strings.Fields(line), " ")), `\.\.\.`, ".*")
			if !regexp.MustCompile(strings.TrimSuffix(pattern, " .*")).MatchString(r.String()) {
				g.Errorf("%s does not print %q", command, line)
			}
		}
	}
}

// emptyNamespace does the work of the namespace controller, which this API server lacks.
func (g *teamsGuide) emptyNamespace() {
	kinds := []string{"secrets"}
	for _, kind := range kube.Kinds() {
		kinds = append(kinds, kind.Kind+"."+kind.Version+"."+kind.Group)
	}
	r := g.shell("kubectl delete --all --timeout=3m -n " + guideTeam + " " + strings.Join(kinds, ","))
	g.Log(r.stdout, r.stderr)
	g.Expect(r.code).To(gomega.BeZero(), g.describe)

	namespace := &corev1.Namespace{}
	g.Must(g.Client.Get(g.Context(), client.ObjectKey{Name: guideTeam}, namespace))
	namespace.Spec.Finalizers = nil
	g.Must(g.Client.SubResource("finalize").Update(g.Context(), namespace))
}
