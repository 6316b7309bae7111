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
		{used: 0, limit: 10, want: 0},
		{used: 899, limit: 1000, want: 89},
		{used: 9, limit: 10, want: 90},
		{used: 10, limit: 10, want: 100},
		{used: 50, limit: 10, want: 100},
		{used: 0, limit: 0, want: 100},
		{used: math.MaxInt64 - 1, limit: math.MaxInt64, want: 99},
	} {
		if got := percentOf(c.used, &c.limit); got != c.want {
			t.Errorf("%d of %d is %d%%, want %d%%", c.used, c.limit, got, c.want)
		}
	}
}
