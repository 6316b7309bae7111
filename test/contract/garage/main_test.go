//go:build integration

package garage

import (
	"flag"
	"os"
	"testing"
)

// parallel is the number of concurrent groups. They mostly wait for servers to detect a dead peer.
const parallel = "6"

func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", parallel); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}
