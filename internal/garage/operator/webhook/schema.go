package webhook

import (
	"context"
	"fmt"
	"sync/atomic"

	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/model"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel/common"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

var clusterCRD = client.ObjectKey{Name: "garageclusters.garage.rajsingh.info"}

// isResourceRoot tells the API server's libraries that a schema describes a whole object, with its metadata.
const isResourceRoot = true

// A storageSchema provides the v1beta2 rules of the installed CRD. It compiles them only after the CRD has changed.
type storageSchema struct{ compiled atomic.Pointer[SchemaRules] }

// SchemaRules validate objects with the API server's own libraries.
type SchemaRules struct {
	resourceVersion string
	structure       *schema.Structural
	openAPI         validation.SchemaValidator
	cel             *cel.Validator
}

func (s *storageSchema) load(ctx context.Context, reader client.Reader) (*SchemaRules, error) {
	var crd apiextensionsv1.CustomResourceDefinition
	if err := reader.Get(ctx, clusterCRD, &crd); err != nil {
		return nil, err
	}
	if rules := s.compiled.Load(); rules != nil && rules.resourceVersion == crd.ResourceVersion {
		return rules, nil
	}

	rules, err := CompileSchema(&crd, v1beta2.GroupVersion.Version)
	if err == nil {
		s.compiled.Store(rules)
	}
	return rules, err
}

// CompileSchema returns the rules of one version of a CRD.
func CompileSchema(crd *apiextensionsv1.CustomResourceDefinition, name string) (*SchemaRules, error) {
	version, err := apihelpers.GetSchemaForVersion(crd, name)
	if err != nil {
		return nil, err
	}

	var props apiextensions.JSONSchemaProps
	err = apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(version.OpenAPIV3Schema, &props, nil)
	if err != nil {
		return nil, err
	}

	rules := &SchemaRules{resourceVersion: crd.ResourceVersion}
	rules.structure, err = schema.NewStructural(&props)
	if err != nil {
		return nil, err
	}

	rules.openAPI, _, err = validation.NewSchemaValidator(&props)
	if err != nil {
		return nil, err
	}
	rules.cel = cel.NewValidator(rules.structure, isResourceRoot, celconfig.PerCallLimit)
	return rules, nil
}

// Validate defaults object and returns the rules that it violates. old is nil on creation. As in the API server, an
// update may keep a value that is already invalid.
func (r *SchemaRules) Validate(ctx context.Context, old, object map[string]any) error {
	options := schema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true}
	if unknown := pruning.PruneWithOptions(object, r.structure, isResourceRoot, options); len(unknown) > 0 {
		return fmt.Errorf("unsupported fields: %s", msgfmt.Names(unknown))
	}
	defaulting.Default(object, r.structure)
	if old == nil {
		problems := validation.ValidateCustomResource(nil, object, r.openAPI)
		if len(problems) == 0 {
			problems, _ = r.cel.Validate(ctx, nil, r.structure, object, nil, celconfig.RuntimeCELCostBudget)
		}
		return problems.ToAggregate()
	}

	change := common.NewCorrelatedObject(object, old, &model.Structural{Structural: r.structure})
	problems := validation.ValidateCustomResourceUpdate(nil, object, old, r.openAPI, validation.WithRatcheting(change))
	if len(problems) == 0 {
		problems, _ = r.cel.Validate(ctx, nil, r.structure, object, old, celconfig.RuntimeCELCostBudget,
			cel.WithRatcheting(change))
	}
	return problems.ToAggregate()
}

// Default adds the schema's default values to object.
func (r *SchemaRules) Default(object map[string]any) { defaulting.Default(object, r.structure) }
