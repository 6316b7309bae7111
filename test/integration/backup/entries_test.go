//go:build integration

package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPluginRestoresAnEntryAndAStreamAsOfATime(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	ctx := t.Context()
	expect := f.plugin()
	f.await(f.home, "NatsConnection", "app", "True")
	f.create(f.home, schedule, "nightly", "%s, retention: {keepDays: 1, keepDaily: 30}, "+
		"sources: {nats: [{connectionRef: {name: app}}]}", f.destination(f.home))
	js := f.jetStream()
	kv := must.Return(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "config"}))(f)
	stream := must.Return(js.CreateStream(ctx, jetstream.StreamConfig{Name: "ORDERS"}))(f)
	publish := func(count int) {
		for range count {
			must.Return(js.Publish(ctx, "ORDERS", make([]byte, 1000)))(f)
		}
	}
	valueOf := func(key string) string { return string(must.Return(kv.Get(ctx, key))(f).Value()) }
	for i := range 5 {
		must.Return(kv.PutString(ctx, fmt.Sprint("feature.", i), "old"))(f)
	}
	publish(200)
	expect("backup nightly", 0)

	t.Log("One command brings back a deleted entry.")
	const restoreKeys = "restore nightly --stream app/KV_config "
	f.Must(kv.Delete(ctx, "feature.0"))
	must.Return(kv.PutString(ctx, "feature.1", "new"))(f)
	expect(restoreKeys+"--prefix feature. --only-missing", 0, "Entries restored from run", "as they were: 4.")
	f.Expect([]string{valueOf("feature.0"), valueOf("feature.1")}).To(gomega.Equal([]string{"old", "new"}))
	expect(restoreKeys+"--key feature.1 <<< overwrite", 0, "DATA LOSS", "1 of the 1 selected keys", "Done")
	f.Expect(valueOf("feature.1")).To(gomega.Equal("old"))
	expect("restore nightly --stream app/ORDERS --key a", cli.ExitError, "a key-value bucket")

	t.Log("The stream returns as it was before the garbage, and the listing finds a key that the last run lacks.")
	publish(5)
	until := time.Now().Truncate(time.Second).Add(time.Second)
	f.Eventually(time.Now).Should(gomega.BeTemporally(">", until))
	publish(5)
	f.Must(kv.Delete(ctx, "feature.2"))
	expect("backup nightly", 0)
	asOf := "--until " + until.Format(time.RFC3339)
	expect("restore nightly --stream app/ORDERS --overwrite app/ORDERS "+asOf, 0, "205 of 205", "between two backups")
	f.Expect(must.Return(stream.Info(ctx))(f).State.LastSeq).To(gomega.BeEquivalentTo(205))
	expect("backups nightly --stream app/KV_config --key feature.2", 0, "feature.2 3 B", "Absent")
	expect(restoreKeys+"--key feature.2", cli.ExitNo, "NothingSelected", `The newest run with the key "feature.2"`)
	expect(restoreKeys+"--key feature.2 "+asOf, 0, "Entries restored from run")
	f.Expect(valueOf("feature.2")).To(gomega.Equal("old"))
	expect("restore nightly --until 14:05", cli.ExitError, "is not a time with a zone")
}
