package peers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Act carries the orders out, all at the same time, and returns what did not come about, each with the member's name. Garage tries for
// ten seconds to reach a node that is silent, and whoever waited for one member after another would do nothing else. Of is the API of a
// member.
func Act(ctx context.Context, of func(node string) (API, error), orders []Order) error {
	errs := make([]error, len(orders))
	var wait sync.WaitGroup
	for i, order := range orders {
		wait.Go(func() { errs[i] = tell(ctx, of, order) })
	}
	wait.Wait()
	return errors.Join(errs...)
}

func tell(ctx context.Context, of func(node string) (API, error), order Order) error {
	api, err := of(order.Node)
	if err != nil {
		return err
	}
	connections, err := api.ConnectClusterNodes(ctx, order.To...)
	if err != nil { // the one that is asked may be well, and one of the others hang
		var to []string
		for _, peer := range order.To {
			_, address, _ := strings.Cut(peer, "@")
			to = append(to, address)
		}
		return fmt.Errorf("%s does not connect to %s: %w", order.Node, msgfmt.Names(to), err)
	}
	var errs []error
	for i, connection := range connections {
		if !connection.Connected {
			errs = append(errs, fmt.Errorf("%s does not connect to %s: %s", order.Node, order.To[i], connection.Problem))
		}
	}
	return errors.Join(errs...)
}
