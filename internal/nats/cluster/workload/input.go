package workload

import (
	"encoding/json"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Rendered holds the desired objects.
	Rendered render.Output
	// JetStream is true if the spec enables JetStream.
	JetStream bool
	// CertificateMissing blocks creating servers, which could not start without their certificate.
	CertificateMissing bool
	// Unfinished marks the servers whose creation was interrupted.
	Unfinished map[string]bool
	// Edited marks the servers whose ConfigMap was edited manually and may not match the running process.
	Edited map[string]bool
	// LastVersion is the version that each server last reported, or "" if it never did.
	LastVersion map[string]string
	// RolloutMinors lists the minor versions used during the current rollout. VersionConfirmed marks the ready servers
	// that report the version in their template.
	RolloutMinors    []string
	VersionConfirmed map[string]bool
	// Routes is the desired route certificate Secret, or "" if route TLS is disabled.
	Routes string
	// CannotRemove and CannotReplace explain why the cluster cannot be scaled down or get new volumes, or are "".
	CannotRemove, CannotReplace string
	// Deleting names a server that must not be created until its old objects are deleted, or is "".
	Deleting string
	// NeverReady is true if no server has ever been ready.
	NeverReady bool
	// Created is the creation time of the NatsCluster.
	Created time.Time
	// MetaPeers lists the known members of the meta group. It is empty if no server with a gateway reported them.
	MetaPeers []string
	// Supercluster describes the other members, if spec.gateway is set.
	Supercluster Supercluster
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
}

// storeMode is the mode of the server that wrote a JetStream directory.
type storeMode int

const (
	storeNone storeMode = iota
	storeStandalone
	storeClustered
)

// storeOf returns the mode recorded on the PVC or, without a PVC, the mode in the server's configuration.
func (in Input) storeOf(server observe.Server) storeMode {
	if server.PVC != nil {
		if server.PVC.Annotations[v1beta1.AnnotationStandalone] != "" {
			return storeStandalone
		}
		return storeClustered
	}
	config, ok := in.running(server)
	switch {
	case !ok || config.JetStream == nil:
		return storeNone
	case config.Cluster == nil:
		return storeStandalone
	}
	return storeClustered
}

// modeConfig holds the configuration that a rolling restart cannot change.
type modeConfig struct {
	JetStream *json.RawMessage `json:"jetstream"`
	Cluster   *json.RawMessage `json:"cluster"`
	Gateway   *gatewayConfig   `json:"gateway"`
	// SystemAccount is empty without spec.auth.
	SystemAccount string `json:"system_account"`
}

// running parses the server's ConfigMap. It returns false if that is missing, invalid or manually edited.
func (in Input) running(server observe.Server) (modeConfig, bool) {
	var config modeConfig
	if server.ConfigMap == nil || in.Edited[server.Name] {
		return config, false
	}
	err := json.Unmarshal([]byte(server.ConfigMap.Data[render.ConfigKey]), &config)
	return config, err == nil
}
