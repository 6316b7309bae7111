package observe

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// stubSystem answers Varz with the requested name and err.
type stubSystem struct {
	System
	err error
}

func (s stubSystem) Varz(_ context.Context, server string) (monitorapi.Varz, error) {
	return monitorapi.Varz{Name: server}, s.err
}

// A server is queried directly, and through a peer only if its certificate Secret is missing.
func TestPerServerSystemFallback(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		others, own, dial error
		want              error
	}{
		"direct connection works":             {others: refused},
		"direct query fails":                  {own: refused, want: refused},
		"dial fails":                          {dial: refused, want: refused},
		"missing Secret falls back to a peer": {dial: fmt.Errorf("Secret a %w", errNoSecret)},
		"missing Secret and no route from a peer": {
			dial: fmt.Errorf("Secret a %w", errNoSecret), others: refused, want: refused,
		},
	} {
		system := perServerSystem{
			stubSystem{err: c.others}, func(context.Context, string) (System, error) { return stubSystem{err: c.own}, c.dial },
		}
		got, err := system.Varz(t.Context(), "demo-1")
		if !errors.Is(err, c.want) {
			t.Errorf("%s: system.Varz() error = %v, want %v", name, err, c.want)
		}
		if err == nil && got.Name != "demo-1" {
			t.Errorf(`%s: got.Name = %q, want "demo-1" when err == nil`, name, got.Name)
		}
	}
}
