package crashinject

import (
	"hash/crc32"

	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Every reports whether to inject every crash. Otherwise a test injects a sample.
func Every() bool { return tier.Full() }

// Number returns a stable hash of the call, for deterministic sampling.
func (c Call) Number() int { return int(crc32.ChecksumIEEE([]byte(c.String()))) }

// One deterministically selects one of the given faults for this call.
func (c Call) One(of []Ending) []Ending { return of[c.Number()%len(of):][:1] }
