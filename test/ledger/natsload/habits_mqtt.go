package natsload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const deviceCount = 4

// A device is an MQTT client that comes and goes. Its session outlives most of its connections.
type device struct {
	*run.Tracker
	load   *load
	id     string
	random generator
}

func newDevices(l *load) (all []*device) {
	for i := range uint64(deviceCount) {
		id := fmt.Sprint(l.habitPrefix(), "device", i)
		all = append(all, &device{
			Tracker: l.runner.UnlistedTracker("MQTT client " + id), load: l, id: id,
			random: newRandom(l.config.Habits.Seed, 200+i),
		})
	}
	return all
}

// setUp creates the session. The first also makes the server create its MQTT streams, which times out under load.
func (d *device) setUp(ctx context.Context) error {
	err := d.connectOnce(ctx, false, 0)
	if err == nil {
		d.Counted(used)
	}
	return err
}

func (d *device) run(ctx context.Context) {
	for ctx.Err() == nil {
		isClean := d.random.oneIn(5)
		if err := d.connectOnce(ctx, isClean, 10+d.random.IntN(40)); err != nil {
			d.load.runner.Log.Info("an MQTT connection failed", "client", d.id, "error", err)
		}
		run.Pause(ctx, d.random.between(time.Second, 10*time.Second))
	}
}

// connectOnce subscribes, publishes one message a second with each quality of service, and disconnects.
func (d *device) connectOnce(ctx context.Context, isClean bool, messages int) error {
	options := mqtt.NewClientOptions().SetClientID(d.id).SetCleanSession(isClean).SetAutoReconnect(false)
	options.AddBroker(pick(d.random, strings.Split(d.load.config.Habits.MQTT, ",")...))
	options.SetProtocolVersion(4).SetConnectTimeout(requestTimeout).SetCredentialsProvider(d.credentials)
	options.SetDefaultPublishHandler(func(mqtt.Client, mqtt.Message) {})

	client := mqtt.NewClient(options)
	defer client.Disconnect(100)
	if err := await(client.Connect()); err != nil {
		return err
	}

	topics := d.load.habitPrefix() + "sensors/"
	if err := await(client.Subscribe(topics+"#", pick[byte](d.random, 1, 2), nil)); err != nil {
		return err
	}

	for n := messages; n > 0 && ctx.Err() == nil; n-- {
		topic := fmt.Sprint(topics, d.random.IntN(5))
		isRetained := d.random.oneIn(4)
		payload := pick(d.random, "21.5", "22", "") // an empty one deletes a retained message
		if err := await(client.Publish(topic, pick[byte](d.random, 0, 1, 2), isRetained, payload)); err != nil {
			return err
		}
		run.Pause(ctx, time.Second)
	}
	return nil
}

// credentials returns the JWT in user.creds as the password, which must be a bearer token. Without that file, the
// client does not log in.
func (d *device) credentials() (user, password string) {
	content, err := os.ReadFile(filepath.Join(d.load.config.Access, "user.creds"))
	if err != nil {
		return "", ""
	}
	token, _ := nkeys.ParseDecoratedJWT(content) // the server refuses an empty token
	return d.id, token
}

func await(token mqtt.Token) error {
	if !token.WaitTimeout(2 * requestTimeout) {
		return errors.New("the server did not answer")
	}
	return token.Error()
}
