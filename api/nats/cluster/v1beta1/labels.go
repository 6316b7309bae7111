package v1beta1

// Labels and annotations of the objects that the cluster controller renders.
const (
	// LabelCluster is the name of the owning NatsCluster. The controller caches only child objects with this label.
	LabelCluster = "cluster.nats.mikluko.io/cluster"
	// LabelServer is the name of the server that an object belongs to.
	LabelServer = "cluster.nats.mikluko.io/server"
	// AnnotationConfigRevision is the configuration revision that an object was rendered for.
	AnnotationConfigRevision = "cluster.nats.mikluko.io/config-revision"
	// AnnotationSpecDigest is the hash of the rendered StatefulSet spec, excluding the revision.
	AnnotationSpecDigest = "cluster.nats.mikluko.io/spec-digest"
	// AnnotationConfigApply records on a ConfigMap how its revision is applied: Reload, or Restart after a failed
	// reload. If it is absent, the server restarts.
	AnnotationConfigApply = "cluster.nats.mikluko.io/config-apply"
	// AnnotationReloadSince records on a ConfigMap when the reload was requested, in RFC 3339 format.
	AnnotationReloadSince = "cluster.nats.mikluko.io/reload-since"
	// AnnotationRestartReason records why the configuration change requires a restart.
	AnnotationRestartReason = "cluster.nats.mikluko.io/restart-reason"
	// AnnotationRouteCertificate is the hash of the route certificate. On a Pod it identifies the certificate at
	// startup, and on a ConfigMap the desired one.
	AnnotationRouteCertificate = "cluster.nats.mikluko.io/route-certificate"
	// AnnotationClientCertificate is the hash of the client listener's certificate. On a Pod it identifies the
	// certificate at startup, and on a ConfigMap the desired one.
	AnnotationClientCertificate = "cluster.nats.mikluko.io/client-certificate"
	// AnnotationRouteCertificateEnds records on a ConfigMap when the route certificate expires, in RFC 3339 format.
	// Servers report the expiry time, which shows which certificate they have loaded.
	AnnotationRouteCertificateEnds = "cluster.nats.mikluko.io/route-certificate-ends"
	// AnnotationClientCertificateEnds is like AnnotationRouteCertificateEnds, for the client listener's certificate.
	AnnotationClientCertificateEnds = "cluster.nats.mikluko.io/client-certificate-ends"
	// AnnotationRouteAuthorities records on a ConfigMap the hash of the CA keys that the server uses to verify routes.
	AnnotationRouteAuthorities = "cluster.nats.mikluko.io/route-authorities"
	// AnnotationRouteTrust is like AnnotationRouteAuthorities, on a Pod whose route certificate comes from the user or
	// cert-manager.
	AnnotationRouteTrust = "cluster.nats.mikluko.io/route-trust"
	// AnnotationGatewayCA advances a change of the gateway CA once the other members are ready for it.
	//   - On: NatsCluster
	//   - Value: `present:HASH` or `only:HASH`, from the CARotation condition
	AnnotationGatewayCA = "cluster.nats.mikluko.io/gateway-ca"
	// AnnotationTemplateKeys lists on a PVC the label and annotation keys that come from the spec, as JSON. If it is
	// absent, they are those of the StatefulSet's template.
	AnnotationTemplateKeys = "cluster.nats.mikluko.io/template-keys"
	// AnnotationEquivalentClass records on a PVC the StorageClass in the spec, if admission would give a new PVC the
	// class that this one has. The server is then not replaced.
	AnnotationEquivalentClass = "cluster.nats.mikluko.io/equivalent-class"
	// AnnotationLoginsChecked marks a Service of type LoadBalancer or NodePort whose ports required a login, or that
	// spec.exposeWithoutLogins permitted. An open Service without it is older than that field, and stays.
	AnnotationLoginsChecked = "cluster.nats.mikluko.io/logins-checked"
	// AnnotationRecoveryRestart records on a StatefulSet the UID of a Pod that was deleted because it had not loaded its
	// streams, or had run out of space. It prevents a second restart until the server has run for ten minutes.
	AnnotationRecoveryRestart = "cluster.nats.mikluko.io/recovery-restart"
	// AnnotationForceStep restarts a server immediately, ignoring the safety gates and spec.rollout.paused. The
	// controller removes the annotation.
	//   - On: NatsCluster
	//   - Value: The name of a server with a pending restart
	AnnotationForceStep = "cluster.nats.mikluko.io/force-step"
	// AnnotationReplaceServer recreates a server with a new volume after its streams have moved. The controller moves
	// the request to the status.
	//   - On: NatsCluster
	//   - Value: The server's name
	//   - Cancel: Set it to `cancel`, which withdraws all replacements that have not begun
	AnnotationReplaceServer = "cluster.nats.mikluko.io/replace-server"
	// AnnotationRepairServer rebuilds a server's damaged replicas. The controller moves the request to the status.
	//   - On: NatsCluster
	//   - Value: The server's name
	//   - Cancel: Set it to `cancel`
	AnnotationRepairServer = "cluster.nats.mikluko.io/repair-server"
	// AnnotationAcceptEarlierScans lets a repair rely on the earlier findings, without scanning the replicas again. The
	// controller never removes it.
	//   - On: NatsCluster
	//   - Value: The repair's ID, from status.waits
	AnnotationAcceptEarlierScans = "cluster.nats.mikluko.io/accept-earlier-scans"
	// AnnotationDismissLostMessages ends the report of streams, consumers and messages that no server has any more. New
	// backups then count as complete again, so older ones can expire. The controller never removes it.
	//   - On: NatsCluster
	//   - Value: The ID in status.messageLoss
	AnnotationDismissLostMessages = "cluster.nats.mikluko.io/dismiss-lost-messages"
	// AnnotationAcceptDifference ends the suspicion about a stream until its replicas differ by more. The replica with
	// more messages is then no longer protected. The controller never removes it.
	//   - On: NatsCluster
	//   - Value: A comma-separated list of IDs from status.suspectedStreams
	AnnotationAcceptDifference = "cluster.nats.mikluko.io/accept-difference"
	// AnnotationAcceptKeptReplica chooses a replica for AnnotationRepairServer if each side may have messages that the
	// other lacks, or if the damage is only suspected. The controller removes both together.
	//   - On: NatsCluster
	//   - Value: A comma-separated list of `ID:SERVER`, with IDs from status.damagedStreams or status.suspectedStreams
	//   - Cancel: Cancel the repair
	AnnotationAcceptKeptReplica = "cluster.nats.mikluko.io/accept-kept-replica"
	// AnnotationAcceptRepairStep lets a running repair take a step that it cannot prove safe. The controller removes it
	// with the next AnnotationRepairServer.
	//   - On: NatsCluster
	//   - Value: A comma-separated list, with the repair's ID from status.waits. `ID:rebuilt` deletes the old files,
	//     `ID:positions` lets consumers skip messages, and `ID:idle` confirms that the clients are stopped
	AnnotationAcceptRepairStep = "cluster.nats.mikluko.io/accept-repair-step"
	// AnnotationAcceptServerLoss gives up the data of a server that does not respond, so that its pending replacement or
	// removal can proceed. If AnnotationReplaceServer is set with it, that request holds only while the server is down.
	// The controller removes the annotation.
	//   - On: NatsCluster
	//   - Value: `SERVER:UID`, with the UID of the server's PVC. Without a PVC, use the server's volumeUID from the
	//     status, or else the NatsCluster's UID. The plugin and the status append `:SCOPE`, which limits the consent to
	//     the loss that they have shown
	AnnotationAcceptServerLoss = "cluster.nats.mikluko.io/accept-server-loss"
	// AnnotationFence is written to a StatefulSet whose restart was cancelled, so that a write still in flight fails
	// with a conflict.
	AnnotationFence = "cluster.nats.mikluko.io/fence"
	// AnnotationRestartPod records on a StatefulSet the UID of the Pod that the controller has decided to delete.
	AnnotationRestartPod = "cluster.nats.mikluko.io/restart-pod"
	// AnnotationForceDelete allows the deletion of a cluster that still has streams.
	//   - On: NatsCluster
	//   - Value: `true`, or the empty value
	AnnotationForceDelete = "cluster.nats.mikluko.io/force-delete"
	// AnnotationDeletionPending is the UID of a NatsCluster whose deletion can be cancelled by applying its manifest.
	AnnotationDeletionPending = "cluster.nats.mikluko.io/deletion-pending"
	// AnnotationHistory is a copy of a server's safety records as JSON, which outlives the status. It is on the server's
	// PVC, or on its StatefulSet if it has none.
	AnnotationHistory = "cluster.nats.mikluko.io/history"
	// AnnotationAcceptMetaGroupChange overrides a check that protects the meta group of a supercluster. If two meta
	// groups meet, the streams of one are deleted.
	//   - On: NatsCluster
	//   - Value: A comma-separated list of `join:MEMBER`, `join:UID`, `leave:MEMBER` and `start:UID`, from the
	//     Progressing message
	AnnotationAcceptMetaGroupChange = "cluster.nats.mikluko.io/accept-meta-group-change"
	// AnnotationEncryptionKey is the fingerprint of a Pod's JetStream encryption key. On a PVC, it lists those of the
	// keys that its data may have. The controller refuses to start a server that lacks one of them.
	AnnotationEncryptionKey = "cluster.nats.mikluko.io/encryption-key"
	// AnnotationZone is a server's zone on its ConfigMap, and the zones that its streams required on a Pod template.
	AnnotationZone = "cluster.nats.mikluko.io/zone"
	// AnnotationZoneLabel records spec.zones.nodeLabel on a ConfigMap.
	AnnotationZoneLabel = "cluster.nats.mikluko.io/zone-label"
	// AnnotationZoneSpread records spec.zones.spreadReplicas on a ConfigMap.
	AnnotationZoneSpread = "cluster.nats.mikluko.io/zone-spread"
	// AnnotationLeafRemotes lists on a ConfigMap the NatsConnection of each leaf remote, in order, as namespace/name.
	AnnotationLeafRemotes = "cluster.nats.mikluko.io/leaf-remotes"
	// AnnotationWithdrawn records on a ConfigMap when and which leaf remotes were removed for lack of a grant. It stays
	// until the server has closed their connections.
	AnnotationWithdrawn = "cluster.nats.mikluko.io/withdrawn-remotes"
	// AnnotationPreloads is the hash of the account JWTs that a Pod preloads.
	AnnotationPreloads = "cluster.nats.mikluko.io/preloads"
	// AnnotationAuthCallout describes on a Pod the auth callout and anonymous user of its server. It has no secrets.
	AnnotationAuthCallout = "cluster.nats.mikluko.io/auth-callout"
	// AnnotationStaticAuth is the hash of the parts of spec.staticAuth that a Pod's server reads only at startup.
	AnnotationStaticAuth = "cluster.nats.mikluko.io/static-auth"
	// AnnotationSystemUser is the public key of the generated system user that a Pod's server accepts. The key for
	// balancers follows after a space if it cannot be reloaded.
	AnnotationSystemUser = "cluster.nats.mikluko.io/system-user"
	// AnnotationStandalone marks the PVC of a standalone server. A clustered server would delete the streams on that
	// PVC, so the controller refuses to start one on it.
	AnnotationStandalone = "cluster.nats.mikluko.io/standalone"
	// AnnotationDowngradedFrom records on a PVC the newer minor version that wrote to it. An older server does not report
	// streams that need that version, so it never counts as empty. Removing the annotation gives those streams up.
	AnnotationDowngradedFrom = "cluster.nats.mikluko.io/downgraded-from"
	// AnnotationRetiredDisks lists on a PVC the IDs of its earlier disks. The server does not start on those, because it
	// would have forgotten its votes and the writes that it has confirmed since. Removing the annotation permits that.
	AnnotationRetiredDisks = "cluster.nats.mikluko.io/retired-disks"
	// AnnotationSystemAccount records the system account's public key or static name on a server's PVC. A server with a
	// different system account would delete the streams on that PVC, so the controller refuses to start it.
	AnnotationSystemAccount = "cluster.nats.mikluko.io/system-account"
	// AnnotationPredecessor marks a PVC, and the Pod on it, during a takeover from the Helm chart. Its value is the
	// chart's Pod. The server keeps the chart's directory layout and routes, so that the takeover can be rolled back.
	AnnotationPredecessor = "cluster.nats.mikluko.io/predecessor"
	// AnnotationPredecessorResolver names, beside AnnotationPredecessor, the chart's PVC with the account JWTs.
	AnnotationPredecessorResolver = "cluster.nats.mikluko.io/predecessor-resolver"
)

// FinalizerJetStreamData blocks deletion of a NatsCluster while it has JetStream streams.
const FinalizerJetStreamData = "cluster.nats.mikluko.io/jetstream-data"

// CancelRequest is the value of AnnotationReplaceServer and AnnotationRepairServer that cancels a request which the
// controller has moved to the status. It cannot be a server's name, which ends in an ordinal.
const CancelRequest = "cancel"
