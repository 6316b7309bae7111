package webhook

import (
	"cmp"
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
	"github.com/holdfast-dev/holdfast/internal/garage/conversion"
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
		UID: review.Request.UID, Result: metav1.Status{Status: metav1.StatusSuccess},
	}
	for _, object := range review.Request.Objects {
		converted, err := convert(object.Raw, review.Request.DesiredAPIVersion)
		if err != nil {
			response.ConvertedObjects, response.Result = nil, metav1.Status{Status: metav1.StatusFailure, Message: err.Error()}
			break
		}
		response.ConvertedObjects = append(response.ConvertedObjects, runtime.RawExtension{Raw: converted})
	}
	review.Request, review.Response = nil, response
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(review) // the API server reports a broken response
}

func convert(raw []byte, apiVersion string) ([]byte, error) {
	object := &unstructured.Unstructured{}
	if err := object.UnmarshalJSON(raw); err != nil {
		return nil, err
	}
	legacy, current := v1beta1.GroupVersion.String(), v1beta2.GroupVersion.String()
	switch from := object.GetAPIVersion(); {
	case from == current && apiVersion == legacy:
		return conversion.ToV1beta1(object).MarshalJSON()
	case from == legacy && apiVersion == current:
		stored, err := conversion.ToV1beta2(object)
		if err != nil {
			return nil, err
		}
		// No schema has checked the fields that came from annotations, and one undecodable object would stop the informer.
		spec, err := json.Marshal(stored.Object["spec"])
		if err = cmp.Or(err, common.CheckDecodingCost[v1beta2.GarageClusterSpec](spec)); err == nil {
			err = json.Unmarshal(spec, &v1beta2.GarageClusterSpec{})
		}
		if err != nil {
			return nil, fmt.Errorf("spec: %w", err)
		}
		return stored.MarshalJSON()
	default:
		return nil, fmt.Errorf("cannot convert %s to %s", from, apiVersion)
	}
}
