//go:build integration

package backup

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/rclone/rclone/fs/config/obscure"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// shell runs a script that can call stock rclone and nats, and returns its output.
func shell(tb testing.TB, script string, env ...string) string {
	tb.Helper()
	path := os.Getenv("PATH")
	for _, variable := range []string{"HOLDFAST_RCLONE", "HOLDFAST_NATS_CLI"} {
		if os.Getenv(variable) == "" {
			tb.Fatalf("%s is not set", variable)
		}
		path = filepath.Dir(os.Getenv(variable)) + ":" + path
	}

	cmd := exec.CommandContext(tb.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = tb.TempDir()
	cmd.Env = append(env, "PATH="+path, "HOME="+cmd.Dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		tb.Fatalf("%s\n%v: %s", script, err, out)
	}
	return string(out)
}

func (b *bucket) asRemote(name string) (env []string) {
	for _, setting := range []string{
		"TYPE=s3", "PROVIDER=Other", "ENDPOINT=" + b.Endpoint, "REGION=" + b.Region, "ACCESS_KEY_ID=" + b.AccessKeyID,
		"SECRET_ACCESS_KEY=" + b.SecretAccessKey,
	} {
		env = append(env, "RCLONE_CONFIG_"+name+"_"+setting)
	}
	return env
}

func (a *account) asContext() []string {
	return []string{"NATS_URL=" + a.Servers[0], "NATS_USER=" + a.Username, "NATS_PASSWORD=" + a.Password}
}

// The test runs the commands of the documentation.
func TestStockToolsRestore(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	// The test binary takes the place of the agent.
	script := fmt.Sprintf("backup-agent() { %s=$1 %q \"${@:2}\"; }\n", taskVariable, must.Get(os.Executable()))
	page := string(must.Get(os.ReadFile("../../../docs/reference/backup-format.md")))
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, -1) {
		script += block[1]
	}
	g := startGarage(t)
	accounts := startNATS(t, "", 1)
	fillOrders(accounts[0], 1)
	must.Get(accounts[0].CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "busy"}))
	write := func(count int) {
		accounts[0].publish(count, func(i int) (string, []byte) { return fmt.Sprint("$KV.busy.", count-i), random(10_000) })
	}
	write(2000)
	accounts[0].fill(jetstream.StreamConfig{Name: "BIG"}, 0)
	accounts[0].grow("BIG", 200)

	for i, password := range []string{"", "secret"} {
		name := cmp.Or(password, "plain")
		source := g.bucket("source-" + name)
		backups := g.bucket("backups-" + name)
		target := g.bucket("target-" + name)
		if password != "" {
			backups = startSeaweedFS(t).lockedBucket("backups")
		}
		s := schedule{Destination: backups.asDestination(password), garage: source.asSource(), retention: onlyNewest}
		for _, key := range []string{"changed", "deleted", "#kept", " a folder/é [1]* ", "two//slashes"} {
			source.put(key, "one")
		}
		s.nats = accounts[0].asSource() // the next run inherits ORDERS

		s.nats[0].Select.Include = []string{"ORDERS", "BIG"}
		s.expectVerifiedBackup(t, 1)

		source.put("changed", "two")
		source.remove("deleted")
		accounts[0].grow("BIG", 3)
		s.nats = accounts[0].pausing(t, towardsClient, 256<<10, func() { write(10) }).asSource()
		s.expectVerifiedBackup(t, 2)
		expectSuccess(t, s.keepLast(1))

		source.put("changed", "three")
		s.nats = nil
		expectSuccess(t, s.task(task.Backup, 3))

		env := slices.Concat(backups.asRemote("DESTINATION"), target.asRemote("TARGET"), accounts[1+i].asContext(), []string{
			"RCLONE_CONFIG_BACKUP_TYPE=" + []string{"alias", "crypt"}[i],
			"RCLONE_CONFIG_BACKUP_REMOTE=destination:" + backups.name + "/" + s.Path,
			"RCLONE_CONFIG_BACKUP_PASSWORD=" + obscure.MustObscure(password),
			"RUN=" + runName(2), "BUCKET=main/" + source.name, "TARGET=" + target.name,
		})

		out := shell(t, script, append(env, "STREAM=app/ORDERS")...)
		expectOrders(t, accounts[0], accounts[1+i])
		for _, want := range []string{runName(2) + "/streams/app/ORDERS/00000001.verified", runName(3), `"two//slashes"`} {
			if !strings.Contains(out, want) {
				t.Errorf("the output lacks %s:\n%s", want, out)
			}
		}

		hashed := fmt.Sprintf("backup:runs/%s/buckets/$BUCKET/hashed/%x", runName(1), sha256.Sum256([]byte("two//slashes")))
		shell(t, script+"rclone copyto "+hashed+" target:$TARGET/hashed", append(env, "STREAM=app/KV_busy")...)
		expectEqual(t, "keys", accounts[1+i].info("KV_busy").State.NumSubjects, 2000)

		shell(t, script, append(env, "STREAM=app/BIG")...)
		expectEqual(t, "increments", s.increments(), []string{"BIG@2"})
		expectEqual(t, "the joined stream", accounts[1+i].messages("BIG"), accounts[0].messages("BIG"))

		got := map[string]string{}
		for _, key := range target.keys() {
			got[key] = string(target.get(key))
		}
		expectEqual(t, "objects", got,
			map[string]string{"changed": "two", "#kept": "one", " a folder/é [1]* ": "one", "hashed": "one"})

		s.nats = accounts[0].asSource()
		s.nats[0].Select.Include = []string{"BIG"}
		const unchangedRun = 3 + firstRunWithoutFiles
		for run := 4; run <= unchangedRun; run++ {
			s.expectVerifiedBackup(t, run)
		}
		must.Do(accounts[1+i].DeleteStream(t.Context(), "BIG"))
		shell(t, script, append(env, "STREAM=app/BIG", "RUN="+runName(unchangedRun))...)
		expectEqual(t, "the unchanged stream", accounts[1+i].messages("BIG"), accounts[0].messages("BIG"))
		expectEqual(t, "an object of the unchanged bucket", string(target.get("changed")), "three")
	}
}
