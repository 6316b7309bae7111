package webhook

import (
	"encoding/json"
	"fmt"
	"net/http"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
)

// maxReviewBytes bounds a request, which can contain a list of GarageClusters.
const maxReviewBytes = 32 << 20

// serveConversion answers a ConversionReview. The handler of controller-runtime converts only typed objects.
func serveConversion(w http.ResponseWriter, r *http.Request) {
	var review apiextensionsv1.ConversionReview
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxReviewBytes)).Decode(&review)
	if err != nil || review.Request == nil {
		http.Error(w, fmt.Sprintf("expected a ConversionReview of up to %d bytes", maxReviewBytes), http.StatusBadRequest)
		return
	}

	response := &apiextensionsv1.ConversionResponse{
		UID:    review.Request.UID,
		Result: metav1.Status{Status: metav1.StatusSuccess},
	}

	for _, object := range review.Request.Objects {
		converted, err := convert(object.Raw, review.Request.DesiredAPIVersion)
		if err != nil {
			response.ConvertedObjects = nil
			response.Result = metav1.Status{Status: metav1.StatusFailure, Message: err.Error()}
			break
		}
		response.ConvertedObjects = append(response.ConvertedObjects, runtime.RawExtension{Raw: converted})
	}

	review.Request = nil
	review.Response = response
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(review) // the API server reports a broken response
}

func convert(raw []byte, apiVersion string) ([]byte, error) {
	object := &unstructured.Unstructured{}
	if err := object.UnmarshalJSON(raw); err != nil {
		return nil, err
	}

	legacy := v1beta1.GroupVersion.String()
	current := v1beta2.GroupVersion.String()
	from := object.GetAPIVersion()
	switch {
	case from == current && apiVersion == legacy:
		return conversion.ToV1beta1(object).MarshalJSON()
	case from == legacy && apiVersion == current:
		stored, err := conversion.ToV1beta2(object)
		if err != nil {
			return nil, err
		}
		// No schema has checked the fields that came from annotations, and one undecodable object would stop the informer.
		if err := checkDecodable(stored.Object["spec"]); err != nil {
			return nil, fmt.Errorf("spec: %w", err)
		}
		return stored.MarshalJSON()
	default:
		return nil, fmt.Errorf("cannot convert %s to %s", from, apiVersion)
	}
}

// checkDecodable returns an error unless the operator can decode an unstructured v1beta2 spec.
func checkDecodable(spec any) error {
	encoded, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	if err := common.CheckDecodingCost[v1beta2.GarageClusterSpec](encoded); err != nil {
		return err
	}
	return json.Unmarshal(encoded, &v1beta2.GarageClusterSpec{})
}
