package v1alpha1

// Step returns the phase for a reader. A backup that has copied nothing still prunes, to remove what it has left at the
// destination. Its step then names the failure.
func (s *OperationStatus) Step() string {
	if s.Phase == PhasePruning && s.Failure.Reason != "" && s.Total.Items == 0 {
		return "Cleaning up after " + s.Failure.Reason
	}
	return string(s.Phase)
}
