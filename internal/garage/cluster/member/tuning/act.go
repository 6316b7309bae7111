package tuning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Read asks a member for the values of the variables.
func Read(ctx context.Context, api API, id adminapi.NodeID, wanted map[string]string) map[string]fact.Fact[string] {
	has := map[string]fact.Fact[string]{}
	for _, variable := range slices.Sorted(maps.Keys(wanted)) {
		answer, err := api.GetWorkerVariable(ctx, variable)
		switch {
		case err != nil:
			has[variable] = fact.Unknown[string](err.Error())
		case answer.Node != id:
			has[variable] = fact.Unknown[string](fmt.Sprintf("node %.16s has answered in its place", answer.Node))
		default:
			has[variable] = fact.Known(answer.Value)
		}
	}
	return has
}

// Act sets what the plan says, and returns what was set, and what was not. Of is the API of a member.
func Act(ctx context.Context, of func(node string) (API, error), plan Plan) (done []Setting, err error) {
	var errs []error
	for _, setting := range plan.Set {
		api, err := of(setting.Node)
		if err == nil {
			_, err = api.SetWorkerVariable(ctx, setting.Variable, setting.Value)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s of %s: %w", setting.Variable, setting.Node, err))
			continue
		}
		done = append(done, setting)
	}
	return done, errors.Join(errs...)
}
