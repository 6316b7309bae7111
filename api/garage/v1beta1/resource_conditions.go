package v1beta1

// Condition types of buckets and grants, in addition to Ready.
const (
	// ConditionPermissionsConfigured reports whether a GarageBucket's keyPermissions and localAliases are applied.
	// On a GarageKey with allBuckets, it reports whether that matches any bucket.
	ConditionPermissionsConfigured = "PermissionsConfigured"
	// ConditionQuotaAvailable reports whether a GarageBucket uses less than 90% of each quota. Only a bucket with a
	// quota has it.
	ConditionQuotaAvailable = "QuotaAvailable"
	// ConditionEndpointVerified reports whether Garage answers at the endpoint in a GarageKey's Secret. Only keys of a
	// management handle, or of a GarageCluster that declares the endpoint, have it.
	ConditionEndpointVerified = "EndpointVerified"
	// ConditionWebsiteExposed reports whether the Ingress or HTTPRoute of a GarageBucket's websiteExposure is in place.
	ConditionWebsiteExposed = "WebsiteExposed"
	// ConditionInUse reports whether any object uses a GarageReferenceGrant or GarageAdminToken.
	ConditionInUse = "InUse"
)

// Reasons for the conditions of buckets, keys, admin tokens and grants.
const (
	// ReasonReferenceNotPermitted (False) means that no GarageReferenceGrant allows a reference.
	ReasonReferenceNotPermitted = "ReferenceNotPermitted"
	// ReasonClusterNotReady (False) means that the GarageCluster is missing or cannot serve requests.
	ReasonClusterNotReady = "ClusterNotReady"
	// ReasonInvalidSpec (False) means that the spec has an error that the schema cannot detect.
	ReasonInvalidSpec = "InvalidSpec"
	// ReasonBucketConflict (False) means that the bucket's name or ID is already in use.
	ReasonBucketConflict = "BucketConflict"
	// ReasonAdoptionBlocked (False) means that adopting or reclaiming the bucket would discard settings or objects.
	ReasonAdoptionBlocked = "AdoptionBlocked"
	// ReasonDisplaced (False) means that another resource now owns the bucket or key.
	ReasonDisplaced = "Displaced"
	// ReasonGrantLimitExceeded (False) means that the spec asks for more than a GarageReferenceGrant allows.
	ReasonGrantLimitExceeded = "GrantLimitExceeded"
	// ReasonFormerTeam (False) means that the bucket was left by an earlier namespace of this name, which was deleted
	// while no grant admitted it.
	ReasonFormerTeam = "FormerTeam"
	// ReasonBucketMissing (False) means that Garage has no bucket with the recorded or requested ID.
	ReasonBucketMissing = "BucketMissing"
	// ReasonBucketNotEmpty (False) means that objects block the bucket's deletion.
	ReasonBucketNotEmpty = "BucketNotEmpty"
	// ReasonDeletingContents (False) means that the operator is deleting the bucket's objects.
	ReasonDeletingContents = "DeletingContents"
	// ReasonPartlyDeleted (False) means that the deletion of the bucket's objects was stopped halfway.
	ReasonPartlyDeleted = "PartlyDeleted"
	// ReasonUnsupportedByServer (False) means that Garage did not store the lifecycle or CORS rules.
	ReasonUnsupportedByServer = "UnsupportedByServer"
	// ReasonHostnameConflict (False) means that another GarageBucket or an S3 endpoint uses a website's hostname.
	ReasonHostnameConflict = "HostnameConflict"
	// ReasonKeyConflict (False) means that the access key ID cannot be imported.
	ReasonKeyConflict = "KeyConflict"
	// ReasonSecretNotReady (False) means that the Secret to import is missing or incomplete, or the key's own is taken.
	ReasonSecretNotReady = "SecretNotReady"
	// ReasonBucketNotReady (False) means that a bucket that the key needs does not exist yet.
	ReasonBucketNotReady = "BucketNotReady"
	// ReasonKeyNotReady (False) means that a GarageKey has not received what the GarageBucket declares.
	ReasonKeyNotReady = "KeyNotReady"
	// ReasonNoBucketMatched (False) means that spec.allBuckets of a GarageKey covers no bucket.
	ReasonNoBucketMatched = "NoBucketMatched"
	// ReasonBucketsMatched (True) means that spec.allBuckets of a GarageKey covers at least one bucket.
	ReasonBucketsMatched = "BucketsMatched"
	// ReasonWithinQuota (True) means that the bucket uses less than 90% of each quota.
	ReasonWithinQuota = "WithinQuota"
	// ReasonQuotaNearlyReached (False) means that the bucket has reached 90% of a quota, and still uses 80%.
	ReasonQuotaNearlyReached = "QuotaNearlyReached"
	// ReasonQuotaReached (False) means that a quota is used up, so Garage refuses new objects.
	ReasonQuotaReached = "QuotaReached"
	// ReasonRotationPending (False) means that a rotation is waiting for the previous overlap to end.
	ReasonRotationPending = "RotationPending"
	// ReasonKeyExpired (False) means that Garage no longer accepts the key.
	ReasonKeyExpired = "KeyExpired"
	// ReasonEndpointUnverified (False) means that the operator gets no answer from Garage at the S3 endpoint.
	ReasonEndpointUnverified = "EndpointUnverified"
	// ReasonEndpointAnswers (True) means that Garage answers at the S3 endpoint.
	ReasonEndpointAnswers = "EndpointAnswers"
	// ReasonWebsiteNotServed (False) means that the bucket has a website, but the cluster's web endpoint is disabled.
	ReasonWebsiteNotServed = "WebsiteNotServed"
	// ReasonTokenNotUsed (False) means that the GarageCluster does not refer to the token's Secret.
	ReasonTokenNotUsed = "TokenNotUsed"
	// ReasonTokenInUse means that a GarageCluster blocks the token's deletion. Ready is False, and InUse is True.
	ReasonTokenInUse = "TokenInUse"
	// ReasonUnreferenced (False) means that no object uses the grant.
	ReasonUnreferenced = "Unreferenced"
	// ReasonReferenced (True) means that at least one object uses the grant.
	ReasonReferenced = "Referenced"
	// ReasonSynced (True) means that the spec is applied. For a token, the GarageCluster refers to it.
	ReasonSynced = "Synced"
)
