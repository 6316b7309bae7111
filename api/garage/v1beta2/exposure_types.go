package v1beta2

// ConditionS3Exposed reports whether the Ingress or HTTPRoute of spec.s3Exposure is in place.
const ConditionS3Exposed = "S3Exposed"

// Reasons for the S3Exposed condition, and for the WebsiteExposed condition of a GarageBucket.
const (
	// ReasonExposed (True) means that the Ingress exists, or that every Gateway has accepted the HTTPRoute.
	ReasonExposed = "Exposed"
	// ReasonRouteNotAccepted (False) means that a Gateway has not accepted the HTTPRoute or cannot use its backend, or
	// that the load balancer of the Ingress reports an unhealthy backend.
	ReasonRouteNotAccepted = "RouteNotAccepted"
	// ReasonExposureFailed (False) means that the Ingress or HTTPRoute cannot be written.
	ReasonExposureFailed = "ExposureFailed"
)

// S3Exposure publishes the S3 endpoint. It routes to the gateways if there are any.
type S3Exposure struct {
	// hostnames are the hosts to route. For virtual-hosted-style requests, add *.<s3Api.rootDomain>.
	// +required
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	Hostnames []string `json:"hostnames,omitempty"`
	// Route selects the kind of object.
	Route `json:",inline"`
}

// Route selects an Ingress or an HTTPRoute.
// +kubebuilder:validation:XValidation:rule="has(self.ingress) != has(self.gateway)",message="exactly one of ingress and gateway must be set"
type Route struct {
	// ingress creates an Ingress.
	// +optional
	Ingress *IngressRoute `json:"ingress,omitempty"`
	// gateway creates a Gateway API HTTPRoute.
	// +optional
	Gateway GatewayRoute `json:"gateway,omitzero"`
}

// RouteMetadata customizes an Ingress or HTTPRoute.
type RouteMetadata struct {
	// annotations are added to the object.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
	// labels are added to the object.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
}

// IngressRoute configures an Ingress.
type IngressRoute struct {
	// RouteMetadata customizes the Ingress.
	RouteMetadata `json:",inline"`
	// ingressClassName is the IngressClass. Defaults to the default IngressClass.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	IngressClassName string `json:"ingressClassName,omitempty"`
	// tlsSecretName names the Secret with a certificate for all hostnames. By default, the Ingress has no TLS.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	TLSSecretName string `json:"tlsSecretName,omitempty"`
}

// GatewayRoute configures an HTTPRoute.
type GatewayRoute struct {
	// RouteMetadata customizes the HTTPRoute.
	RouteMetadata `json:",inline"`
	// parentRefs are the Gateways that the HTTPRoute attaches to.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	ParentRefs []ParentReference `json:"parentRefs,omitempty"`
	// requestTimeout is how long a Gateway lets one request take, such as 1h, or 0s for no limit. Not every Gateway
	// supports it. It defaults to 0s on Envoy Gateway, Contour and kgateway, and otherwise to the Gateway's own setting.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=28
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	RequestTimeout string `json:"requestTimeout,omitempty"`
}

// ParentReference is an entry in the parentRefs of an HTTPRoute.
type ParentReference struct {
	// group defaults to gateway.networking.k8s.io.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Group *string `json:"group,omitempty"`
	// kind defaults to Gateway.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind,omitempty"`
	// namespace defaults to that of the HTTPRoute.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// name is the name of the Gateway.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// sectionName selects one listener by name.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	SectionName string `json:"sectionName,omitempty"`
	// port selects the listeners on one port.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
}
