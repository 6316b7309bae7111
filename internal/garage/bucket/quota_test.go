package bucket

import (
	"math"
	"testing"
)

func TestPercentIs100OnlyAtTheQuota(t *testing.T) {
	for _, c := range []struct {
		used, limit int64
		want        int32
	}{
		{0, 10, 0}, {899, 1000, 89}, {9, 10, 90}, {10, 10, 100}, {50, 10, 100}, {0, 0, 100},
		{math.MaxInt64 - 1, math.MaxInt64, 99},
	} {
		if got := percentOf(c.used, &c.limit); got != c.want {
			t.Errorf("%d of %d is %d%%, want %d%%", c.used, c.limit, got, c.want)
		}
	}
}
