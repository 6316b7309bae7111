package mistakes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// This file has the stock clients of the applications. They find their servers through the Services.

const (
	s3URL    = "http://garage:3900"
	webURL   = "http://garage:3902"
	adminURL = "http://garage:3903"
	// requestTimeout allows for a busy host.
	requestTimeout = 10 * time.Second
)

// A login is an application's identity on one cluster.
type login struct {
	// name is the user name of a static login, and otherwise the name of the NatsUser or GarageKey.
	name string
	// cluster is the KIND/NAME of the cluster, whose name is also that of its Service.
	cluster string
	// secret has the credentials, and is empty for an anonymous client. passwordKey is set for a static login.
	secret      client.ObjectKey
	passwordKey string
	// endsWith has the objects whose deletion must end the login, as KIND/NAME.
	endsWith []string
}

// credentials are the contents of a login's Secret.
type credentials map[string][]byte

// identity returns what the servers know the credentials by.
func (c credentials) identity(l *login) string {
	if pair, err := jwt.ParseDecoratedUserNKey(c["user.creds"]); err == nil {
		public, _ := pair.PublicKey() // it was derived from a valid seed
		return public
	}
	return string(c["access-key-id"]) + string(c[l.passwordKey])
}

func (in *Installation) readCredentials(ctx context.Context, l *login) (credentials, error) {
	if l.secret.Name == "" {
		return credentials{}, nil
	}
	var secret corev1.Secret
	err := in.Client.Get(ctx, l.secret, &secret)
	return secret.Data, err
}

func (in *Installation) readAllCredentials(ctx context.Context) (all map[string]credentials, err error) {
	all = map[string]credentials{}
	for _, l := range logins {
		all[l.name], err = in.readCredentials(ctx, l)
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// dialService connects to a Service of the platform, whose address is NAME:PORT.
func (in *Installation) dialService(ctx context.Context, network, address string) (net.Conn, error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	pods, err := Endpoints(ctx, in.Client, client.ObjectKey{Namespace: Platform, Name: name})
	if err != nil {
		return nil, err
	}
	return in.Dial(ctx, network, net.JoinHostPort(pods[in.writes%len(pods)], port))
}

func (in *Installation) httpClient() *http.Client {
	transport := &http.Transport{DialContext: in.dialService, DisableKeepAlives: true}
	return &http.Client{Transport: transport, Timeout: requestTimeout}
}

// A session is one use of a login.
type session struct {
	*Installation
	login       *login
	credentials credentials
}

// open returns a session with the credentials that the login's Secret has now.
func (in *Installation) open(ctx context.Context, l *login) (session, error) {
	current, err := in.readCredentials(ctx, l)
	return session{Installation: in, login: l, credentials: current}, err
}

type natsDialer func(network, address string) (net.Conn, error)

// Dial implements nats.CustomDialer.
func (dial natsDialer) Dial(network, address string) (net.Conn, error) { return dial(network, address) }

// useNATS connects for the duration of use. A permission violation ends the context of use.
func (s session) useNATS(ctx context.Context, use func(context.Context, jetstream.JetStream) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ctx, refuse := context.WithCancelCause(ctx)
	defer refuse(nil)

	dial := func(network, address string) (net.Conn, error) { return s.dialService(ctx, network, address) }
	options := []nats.Option{
		nats.SetCustomDialer(natsDialer(dial)), nats.SkipHostLookup(), nats.NoReconnect(), nats.Timeout(requestTimeout),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refuse(err) }),
	}
	if s.login.passwordKey != "" {
		options = append(options, nats.UserInfo(s.login.name, string(s.credentials[s.login.passwordKey])))
	} else if s.login.secret.Name != "" {
		options = append(options, nats.UserCredentialBytes(s.credentials["user.creds"]))
	}

	conn, err := nats.Connect("nats://"+strings.TrimPrefix(s.login.cluster, "NatsCluster/")+":4222", options...)
	if err != nil {
		return err
	}
	defer conn.Close()

	js, err := jetstream.New(conn)
	if err == nil {
		err = use(ctx, js)
	}
	if err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	return nil
}

func (s session) s3() *s3.Client {
	id, secret := string(s.credentials["access-key-id"]), string(s.credentials["secret-access-key"])
	return s3.New(s3.Options{
		BaseEndpoint: new(s3URL), Region: "garage", UsePathStyle: true, HTTPClient: s.httpClient(),
		Credentials:                awscredentials.NewStaticCredentialsProvider(id, secret, ""),
		Retryer:                    aws.NopRetryer{},
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	})
}

// An action is something that a client tries. It changes no data, and succeeds only on the data that was written.
type action struct {
	name string
	try  func(context.Context, session) error
}

// page is an object that every bucket has.
const page = "index.html"

var connects = action{name: "connect", try: func(ctx context.Context, s session) error {
	return s.useNATS(ctx, func(context.Context, jetstream.JetStream) error { return nil })
}}

// publishes expects the stream to be empty, so that a stream with messages answers, and stores nothing.
func publishes(subject string) action {
	publish := func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.Publish(ctx, subject, nil, jetstream.WithExpectLastSequence(0), jetstream.WithRetryAttempts(0))
		reply, isReply := errors.AsType[*jetstream.APIError](err)
		switch {
		case isReply && reply.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence:
			return nil
		case err == nil:
			return errors.New("an empty stream has stored the message")
		}
		return err
	}
	return action{name: "publish to " + subject, try: func(ctx context.Context, s session) error {
		return s.useNATS(ctx, publish)
	}}
}

func reads(bucket string) action {
	return action{name: "read bucket " + bucket, try: func(ctx context.Context, s session) error {
		_, err := s.s3().HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: new(page)})
		return err
	}}
}

// writes deletes an object that does not exist, which needs the permission to write.
func writes(bucket string) action {
	return action{name: "write to bucket " + bucket, try: func(ctx context.Context, s session) error {
		_, err := s.s3().DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: new("missing")})
		return err
	}}
}

func browses(host string) action {
	return action{name: "browse " + host, try: func(ctx context.Context, s session) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, webURL+"/"+page, http.NoBody)
		if err != nil {
			return err
		}
		request.Host = host
		response, err := s.httpClient().Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()

		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("the website answers %s", response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}}
}
