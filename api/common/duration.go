package common

import "time"

// WholeDuration is a duration in whole hours, minutes and seconds, such as 90s or 1h30m.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:Pattern=`^(0|([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?)$`
// +kubebuilder:validation:XValidation:rule="!self.endsWith('d') && !self.endsWith('w')",message="the largest unit is h, such as 168h for 7d"
type WholeDuration string

// Or returns the duration, or fallback if it is unset. The schema admits no other value that cannot be parsed.
func (d WholeDuration) Or(fallback time.Duration) time.Duration {
	parsed, err := time.ParseDuration(string(d))
	if err != nil {
		return fallback
	}
	return parsed
}
