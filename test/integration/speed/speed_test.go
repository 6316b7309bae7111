//go:build integration

package speed

import (
	"cmp"
	"os"
	"strconv"
	"testing"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestMain(m *testing.M) { env.Main(m) }

// growth is the factor between the usual size and the large one.
const growth = 10

// A scenario is a series of steps. It runs once for each size, with new servers and controllers.
type scenario struct {
	name  string
	usual int
	run   func(l *lab, size int)
	// isAlone gives the scenario its own API server, because it reads the resources of all namespaces.
	isAlone bool
}

var scenarios = []scenario{
	{name: "GarageBucket", usual: 30, run: garageBuckets},
	{name: "GarageKey", usual: 30, run: garageKeys},
	{name: "GarageGrant", usual: 30, run: garageGrants},
	{name: "Pairs", usual: 20, run: bucketsWithKeys},
	{name: "WideKey", usual: 30, run: keyForAllBuckets},
	{name: "NatsStream", usual: 30, run: natsStreams},
	{name: "NatsConsumer", usual: 30, run: natsConsumers},
	{name: "NatsKeyValue", usual: 30, run: natsKeyValues},
	{name: "NatsObjectStore", usual: 30, run: natsObjectStores},
	{name: "NatsConnection", usual: 30, run: natsConnections},
	{name: "NatsAccount", usual: 30, run: natsAccounts},
	{name: "NatsUser", usual: 30, run: natsUsers},
	{name: "Tenants", usual: 10, run: accountsWithUsers},
	{name: "Installation", usual: 30, run: installation, isAlone: true},
	{name: "Recovery", usual: 50, run: backUpAndRestore},
	{name: "Copy", usual: 2000, run: copyBucket},
}

// BenchmarkSpeed reports each step as SCENARIO/SIZE/STEP, where SIZE is usual or large. If both sizes run, the steps of
// the large one also report how their cost has grown. HOLDFAST_BENCH_PERCENT scales both sizes.
func BenchmarkSpeed(b *testing.B) {
	percent := must.Return(strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BENCH_PERCENT"), "100")))(b)
	built := &programs{dir: b.TempDir()}
	for _, s := range scenarios {
		b.Run(s.name, func(b *testing.B) {
			size := max(s.usual*percent/100, 1)
			usual := map[string]cost{}
			start := env.Start
			if s.isAlone {
				start = env.StartAnother
			}

			b.Run("usual", func(b *testing.B) { s.run(newLab(b, start(b), built, usual), size) })
			b.Run("large", func(b *testing.B) { s.run(newLab(b, start(b), built, usual), growth*size) })
		})
	}
}
