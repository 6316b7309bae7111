package v1beta1

import "github.com/holdfast-dev/holdfast/api/garage/v1beta2"

// WebsiteExposure publishes a website through an Ingress or HTTPRoute in the GarageBucket's namespace.
// +kubebuilder:validation:XValidation:rule="!has(self.ingress) || !has(self.backendRef) || (!has(self.backendRef.group) || size(self.backendRef.group) == 0) && (!has(self.backendRef.kind) || self.backendRef.kind in [\"\", 'Service'])",message="the backendRef of an Ingress must be a Service"
type WebsiteExposure struct {
	// hostnames are the hosts to route. Defaults to the global alias followed by the cluster's webApi.rootDomain.
	// An Ingress supports only that name and the global alias itself. Outside the GarageCluster's namespace, any other
	// name than the default must be in the websiteHostnames of a GarageReferenceGrant.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	Hostnames []string `json:"hostnames,omitempty"`
	// Route selects the kind of object. An Ingress must be in the GarageCluster's namespace.
	v1beta2.Route `json:",inline"`
	// backendRef replaces the cluster's Service as the backend. It must serve the cluster's web port.
	// +optional
	BackendRef BackendReference `json:"backendRef,omitzero"`
}

// BackendReference names the backend of a route.
type BackendReference struct {
	// group defaults to the core API group.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=253
	Group string `json:"group,omitempty"`
	// kind defaults to Service.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind,omitempty"`
	// namespace defaults to that of the GarageBucket. An Ingress cannot use another.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// name is the name of the backend.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
}

// WebsiteExposureStatus describes the Ingress or HTTPRoute of a website.
type WebsiteExposureStatus struct {
	// type is Ingress or HTTPRoute.
	// +optional
	// +kubebuilder:validation:Enum=Ingress;HTTPRoute
	Type string `json:"type,omitempty"`
	// name is the object's name.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// hostnames are the routed hosts. No other GarageBucket can use them.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=320
	Hostnames []string `json:"hostnames,omitempty"`
}

// BucketCORS is the cross-origin resource sharing configuration of a bucket.
type BucketCORS struct {
	// rules replace all CORS rules of the bucket. The first rule that matches a request applies.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	Rules []CORSRule `json:"rules,omitempty"`
}

// CORSRule allows browsers on other origins to send requests to the S3 and web endpoints.
type CORSRule struct {
	// id is a name for the rule.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	ID string `json:"id,omitempty"`
	// allowedOrigins lists origins such as https://app.example.com, or * for all.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=300
	AllowedOrigins []string `json:"allowedOrigins,omitempty"`
	// allowedMethods lists HTTP methods such as GET and PUT, or * for all.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=16
	// +kubebuilder:validation:items:Pattern=`^([A-Z]+|\*)$`
	AllowedMethods []string `json:"allowedMethods,omitempty"`
	// allowedHeaders lists the request headers that a browser may send, or * for all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +kubebuilder:validation:items:Pattern=`^[-A-Za-z0-9_.*]+$`
	AllowedHeaders []string `json:"allowedHeaders,omitempty"`
	// exposeHeaders lists the response headers that scripts may read, such as ETag.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +kubebuilder:validation:items:Pattern=`^[-A-Za-z0-9_.*]+$`
	ExposeHeaders []string `json:"exposeHeaders,omitempty"`
	// maxAgeSeconds is how long a browser may cache the response to a preflight request.
	// +optional
	// +kubebuilder:validation:Minimum=0
	MaxAgeSeconds *int64 `json:"maxAgeSeconds,omitempty"`
}
