package observe

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// leadersAPI is an optional extension of System.
type leadersAPI interface {
	MoveLeader(ctx context.Context, account, stream, consumer, to string) error
}

var _ leadersAPI = (*sysapi.Client)(nil)

// LeadTime limits the leader moves of one step.
const LeadTime = 5 * time.Second

// MoveLeader makes a server the leader of a stream or consumer. The global account cannot export that request, so it is
// sent without credentials, which works if the cluster requires none.
func (o *Observer) MoveLeader(ctx context.Context, id settled.Group, to string) error {
	if id.Account == sysapi.GlobalAccount && o.Cluster.Spec.StaticAuth != nil {
		return errors.ErrUnsupported
	}
	if err := o.Connect(ctx); err != nil {
		return err
	}

	system := o.system
	if id.Account == sysapi.GlobalAccount {
		target, err := o.dialConfigFor(ctx, o.queried)
		if err != nil {
			return err
		}
		target.options.Anonymous = true
		system, err = o.Accounts(ctx, o.connectionKey()+"/"+id.Account, target.options, target.trust)
		if err != nil {
			return err
		}
	}

	if api, supported := system.(leadersAPI); supported {
		return api.MoveLeader(ctx, id.Account, id.Stream, id.Consumer, to)
	}
	return errors.ErrUnsupported
}
