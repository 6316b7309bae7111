package controller

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// queuePatience is how long a new user stays without a status while its new account is not signed. Reporting that
// moment would cost a status write and an event for each user. The account's next status wakes the user.
const queuePatience = 10 * time.Second

// unlessAccountIsQueued returns the problem, or a Skip if the user and its unsigned account are both new.
func (u *userRun) unlessAccountIsQueued(problem error) error {
	left := queuePatience - u.Clock.Since(u.User.CreationTimestamp.Time)
	isAccountNew := u.Clock.Since(u.Account.Object.GetCreationTimestamp().Time) < queuePatience
	isFirstStatus := len(u.User.Status.Conditions) == 0 && resource.ReasonOf(problem) == v1beta1.ReasonPending
	if isAccountNew && isFirstStatus && left > 0 {
		return resource.Skip(min(left, queuePatience), "the user's new account is about to be signed")
	}
	return problem
}
