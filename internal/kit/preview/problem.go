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
		s.Fail(err)
	}
}

// Fail records that an error leaves the effect of the change unknown. It records nothing for nil.
func (s *Steps) Fail(err error) { *s = append(*s, Failure(err)...) }

// Failure returns the Unknown step for an error, or no step for nil.
func Failure(err error) Steps {
	if err == nil {
		return nil
	}
	return Steps{{Action: Unknown, Reason: err.Error(), Err: err}}
}
