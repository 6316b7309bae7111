// Package config embeds the generated CRDs that the kubectl plugin installs during a takeover.
package config

import "embed"

// GarageCRDs contains the CRDs of the Garage operator, in the directory crd.
//
//go:embed crd/garage.*.yaml
var GarageCRDs embed.FS
