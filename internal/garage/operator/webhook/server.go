// Package webhook serves the Garage operator's webhooks and manages their certificate.
//
// The validating webhook only reports mistakes earlier. The reconciler repeats every check, so the API server may
// skip the webhook, and no failure in this package stops reconciliation once the server is listening. Only
// requests for GarageCluster v1beta1 depend on the server, which converts and validates them.
package webhook

import (
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

// Options configure the webhook server.
type Options struct {
	// Address is the host:port to listen on. The server is disabled if it is empty.
	Address string
	// Secret is the Secret that holds tls.crt and tls.key.
	Secret client.ObjectKey
	// Configuration names the ValidatingWebhookConfiguration for which the operator issues the certificate. If it is
	// empty, another issuer maintains the Secret and the CA bundle.
	Configuration string
	// Conversion serves GarageCluster v1beta1.
	Conversion bool
}

// Bind registers the flags.
func (o *Options) Bind(flags *flag.FlagSet) {
	flags.StringVar(&o.Address, "webhook-bind-address", "", "HTTPS address of the webhook server (default: disabled)")
	flags.StringVar(&o.Secret.Name, "webhook-secret", "", "Secret with the webhook server's tls.crt and tls.key")
	flags.StringVar(&o.Secret.Namespace, "webhook-secret-namespace", "", "namespace of --webhook-secret")
	flags.StringVar(&o.Configuration, "webhook-configuration", "",
		"ValidatingWebhookConfiguration to issue a self-signed certificate for (default: use the Secret as it is)")
	flags.BoolVar(&o.Conversion, "webhook-conversion", false, "convert and validate GarageCluster v1beta1")
}

// Setup adds the webhook server to the manager, unless it is disabled. The server runs on every replica.
func Setup(mgr manager.Manager, o Options) error {
	if o.Address == "" {
		return nil
	}

	host, portText, err := net.SplitHostPort(o.Address)
	port, portErr := strconv.Atoi(portText)
	switch {
	case err != nil || portErr != nil:
		return fmt.Errorf("--webhook-bind-address %q is not host:port", o.Address)
	case o.Secret.Name == "" || o.Secret.Namespace == "":
		return errors.New("--webhook-bind-address requires --webhook-secret and --webhook-secret-namespace")
	}

	certificate := &certificate{Options: o, reader: mgr.GetAPIReader(), writer: mgr.GetClient()}
	server := webhook.NewServer(webhook.Options{Host: host, Port: port, TLSOpts: []func(*tls.Config){
		func(config *tls.Config) { config.GetCertificate = certificate.get },
	}})
	if o.Conversion {
		server.Register("/convert", http.HandlerFunc(serveConversion))
		server.Register("/validate-garagecluster-v1beta1",
			&admission.Webhook{Handler: &v1beta1Validator{reader: mgr.GetAPIReader()}})
	}

	clusters := admission.WithValidator(mgr.GetScheme(), clusterValidator(mgr.GetAPIReader()))
	clusters.Handler = requireConvertible(clusters.Handler)
	server.Register("/validate-garagecluster", clusters)
	server.Register("/validate-garagenode", admission.WithValidator(mgr.GetScheme(), nodeValidator(mgr.GetAPIReader())))

	certificateErr := mgr.Add(certificate)
	serverErr := mgr.Add(server)
	return errors.Join(certificateErr, serverErr)
}
