//go:build integration

package natscluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The consumers have one replica each, so no server has them all.
func TestDefaultLimitOfConsumersIsReported(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	const defaultLimit = 1000
	l := start(t)
	cluster := withJetStream("demo", 3)
	cluster.Spec.StaticAuth = l.staticAuth(`accounts: [{name: shop, jetstream: {}, users: [` + appUser + `]}]`)
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	js, err := jetstream.New(l.mustLogin(nats.UserInfo("app", oldPassword)))
	l.Must(err)
	config := jetstream.StreamConfig{Name: "orders", Replicas: 3}
	_, err = realnats.CreateStream(t.Context(), js, config)
	l.Must(err)
	addConsumer := func(i int) error {
		consumer := jetstream.ConsumerConfig{Durable: fmt.Sprint("reader-", i), Replicas: 1, MemoryStorage: true}
		_, err := js.CreateConsumer(t.Context(), config.Name, consumer)
		return err
	}
	for i := range defaultLimit {
		l.Must(addConsumer(i))
	}
	l.Expect(addConsumer(defaultLimit)).To(gomega.MatchError(gomega.ContainSubstring("maximum consumers")))

	l.untilPolled("demo", "at the limit", func(c *v1beta1.NatsCluster) bool {
		return strings.Contains(condition(c, v1beta1.ConditionStoragePressure).Message,
			"Stream shop/orders has reached its limit default_max_consumers of 1000")
	})

	config.MaxConsumers = 2 * defaultLimit
	_, err = js.UpdateStream(t.Context(), config)
	l.Must(err)
	l.untilPolled("demo", "relieved", func(c *v1beta1.NatsCluster) bool {
		return meta.FindStatusCondition(c.Status.Conditions, v1beta1.ConditionStoragePressure) == nil
	})
	l.Expect(addConsumer(defaultLimit)).To(gomega.Succeed())
}
