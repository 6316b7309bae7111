package crashinject

import (
	"hash/crc32"

	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Every reports whether to inject every crash. Otherwise a test injects a sample.
func Every() bool { return tier.Full() }

// Number is a number that the call has in every run, by which a sample is taken.
func (c Call) Number() int { return int(crc32.ChecksumIEEE([]byte(c.String()))) }

// One is the one of the endings that a sample has at the call.
func (c Call) One(of []Ending) []Ending { return of[c.Number()%len(of):][:1] }
