package crashinject

import (
	"hash/crc32"
	"os"
)

// Every says that a run is to have all its crashes, and not a sample: HOLDFAST_CRASHES is all.
func Every() bool { return os.Getenv("HOLDFAST_CRASHES") == "all" }

// Number is a number that the call has in every run, by which a sample is taken.
func (c Call) Number() int { return int(crc32.ChecksumIEEE([]byte(c.String()))) }

// One is the one of the endings that a sample has at the call.
func (c Call) One(of []Ending) []Ending { return of[c.Number()%len(of):][:1] }
