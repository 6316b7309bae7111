package run

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/key"
	"github.com/holdfast-dev/holdfast/internal/kit/hostname"
)

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// UseGarageKey sets the variables of the AWS CLI and SDKs, and defines the remote "garage" for rclone.
func (c *Client) UseGarageKey(ctx context.Context, name string) error {
	resource := &v1beta1.GarageKey{}
	if err := c.Session.Get(ctx, c.key(name), resource); err != nil {
		return err
	}
	login, err := c.readS3Login(ctx, resource)
	if err != nil {
		return err
	}
	endpoint, err := c.reachS3(ctx, login.Endpoint)
	if err != nil {
		return err
	}

	const remote = "RCLONE_CONFIG_GARAGE_"
	direct := strings.Trim(cmp.Or(os.Getenv("no_proxy"), os.Getenv("NO_PROXY"))+",127.0.0.1", ",")
	c.variables = map[string]string{
		"AWS_ACCESS_KEY_ID":     login.AccessKeyID,
		"AWS_SECRET_ACCESS_KEY": login.SecretAccessKey,
		"AWS_REGION":            login.Region,
		"AWS_DEFAULT_REGION":    login.Region,
		"AWS_ENDPOINT_URL":      endpoint,
		"AWS_ENDPOINT_URL_S3":   endpoint,

		remote + "TYPE":              "s3",
		remote + "PROVIDER":          "Other",
		remote + "ACCESS_KEY_ID":     login.AccessKeyID,
		remote + "SECRET_ACCESS_KEY": login.SecretAccessKey,
		remote + "REGION":            login.Region,
		remote + "ENDPOINT":          endpoint,

		// These settings of the user would send the requests elsewhere, or mix two logins.
		"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "false",

		"AWS_PROFILE": "", "AWS_DEFAULT_PROFILE": "", "AWS_SESSION_TOKEN": "", "AWS_SECURITY_TOKEN": "",
		"NO_PROXY": direct, "no_proxy": direct,
	}
	return nil
}

// readS3Login reads the key's Secret, and asks the GarageCluster for what the Secret omits.
func (c *Client) readS3Login(ctx context.Context, resource *v1beta1.GarageKey) (key.Login, error) {
	if resource.Status.SecretRef == nil {
		return key.Login{}, fmt.Errorf("GarageKey %s has no Secret yet; for the cause, run: "+
			"kubectl holdfast status garagekey/%[1]s -n %s", resource.Name, resource.Namespace)
	}
	secret := &corev1.Secret{}
	if err := c.Session.Get(ctx, c.key(resource.Status.SecretRef.Name), secret); err != nil {
		return key.Login{}, err
	}

	login := key.LoginIn(resource, secret)
	if login.AccessKeyID == "" || login.SecretAccessKey == "" {
		return login, fmt.Errorf("the Secret %s does not have the credentials of GarageKey %s", secret.Name, resource.Name)
	}
	if login.Endpoint != "" && login.Region != "" {
		return login, nil
	}

	ref := resource.Spec.ClusterRef
	cluster := client.ObjectKey{Namespace: cmp.Or(ref.Namespace, resource.Namespace), Name: ref.Name}
	target, err := connect.Resolve(ctx, c.Session, cluster)
	if err != nil {
		return login, err
	}
	login.Endpoint = cmp.Or(login.Endpoint, target.ClientS3)
	login.Region = cmp.Or(login.Region, target.ConfiguredRegion())
	return login, nil
}

// reachS3 returns the URL for the command. An endpoint that is no Service needs no tunnel, and the command verifies it.
func (c *Client) reachS3(ctx context.Context, endpoint string) (string, error) {
	address, err := url.Parse(endpoint)
	if err != nil || address.Hostname() == "" {
		return "", fmt.Errorf("the endpoint %q is not a URL", endpoint)
	}
	if !c.isService(ctx, address.Hostname()) {
		return endpoint, nil
	}

	isSecure := address.Scheme == "https"
	port := cmp.Or(address.Port(), defaultPorts[address.Scheme])
	dialer := c.Session.Dialer(c.Session.Namespace)
	local, err := c.listen(ctx, func(ctx context.Context) (link, error) {
		conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(address.Hostname(), port))
		if err == nil && isSecure {
			conn, err = startTLS(ctx, conn, &tls.Config{MinVersion: tls.VersionTLS12, ServerName: address.Hostname()})
		}
		return link{Conn: conn, send: func(from io.Reader) error {
			_, err := io.Copy(conn, from)
			return err
		}}, err
	})
	return "http://" + local + address.Path, err
}

// isService reports whether a host is a Service. A name such as example.com is one only if that Service exists.
func (c *Client) isService(ctx context.Context, host string) bool {
	service := hostname.Service(host, c.Session.Namespace)
	if service.Name == "" {
		return false
	}
	return strings.Contains(host+".", ".svc.") || c.Session.Get(ctx, service, &corev1.Service{}) == nil
}
