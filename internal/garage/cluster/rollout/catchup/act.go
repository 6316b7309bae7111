package catchup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Of is the API of a member. Questions are about the node of that id, which the member passes on over its own connection, or about the member
// itself when the id is empty.
type Of func(member string, about adminapi.NodeID) (API, error)

// Act tells the members, once each has reached the one that is back.
func Act(ctx context.Context, of Of, w World) error {
	if err := reach(ctx, of, w); err != nil {
		return err
	}
	for _, member := range w.Members {
		api, err := of(member.Name, "")
		if err != nil {
			return err
		}
		told, err := api.LaunchRepairOperation(ctx, adminapi.RepairTables)
		switch {
		case err != nil:
			return fmt.Errorf("telling %s to send what it has: %w", member.Name, err)
		case told != member.ID:
			return fmt.Errorf("%s was to be told, and node %.16s was", member.Name, told)
		}
	}
	return nil
}

// reach has every member send a question to the one that is back, all at the same time. A member goes on calling a restarted neighbour up
// while its own connection there is dead, until it sends something; that fails, and Garage makes another one at once. With nothing to send
// it would be up to ten seconds, and a client's request would be the one that fails.
func reach(ctx context.Context, of Of, w World) error {
	unreached := make([]string, len(w.Members))
	var wait sync.WaitGroup
	for i, member := range w.Members {
		wait.Go(func() {
			if err := ask(ctx, of, member, w.Back); err != nil {
				unreached[i] = fmt.Sprintf("%s does not reach %s: %v", member.Name, w.Back.Name, err)
			}
		})
	}
	wait.Wait()
	unreached = slices.DeleteFunc(unreached, func(why string) bool { return why == "" })
	if len(unreached) > 0 {
		return errors.New(msgfmt.Reasons(unreached))
	}
	return nil
}

func ask(ctx context.Context, of Of, member, back Member) error {
	api, err := of(member.Name, back.ID)
	if err != nil {
		return err
	}
	said, err := api.GetNodeInfo(ctx)
	if err == nil && said.Node != back.ID {
		return fmt.Errorf("node %.16s has answered", said.Node)
	}
	return err
}
