package preview

import "github.com/holdfast-dev/holdfast/internal/kit/resource"

// Refuse records the result of a controller's check. A resource.Problem blocks the change, and any other error leaves
// its effect unknown. It records nothing for nil.
func (s *Steps) Refuse(err error) {
	switch {
	case err == nil:
	case resource.IgnoreProblem(err) == nil:
		s.Note(Blocked, err.Error())
	default:
		s.Note(Unknown, err.Error())
	}
}
