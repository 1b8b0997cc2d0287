// Produces one record to topic t with each SASL mechanism of franz-go.
// Arguments: ADDRESS PASSWORD JWT KEYTAB TOKEN-ID TOKEN-HMAC.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	address, password := os.Args[1], os.Args[2]
	krb5 := must(config.Load(os.Getenv("KRB5_CONFIG")))
	alice := client.NewWithKeytab("alice", krb5.LibDefaults.DefaultRealm, must(keytab.Load(os.Args[4])), krb5)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, mechanism := range []sasl.Mechanism{
		plain.Auth{User: "alice", Pass: password}.AsMechanism(),
		scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism(),
		scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism(),
		scram.Auth{User: os.Args[5], Pass: os.Args[6], IsToken: true}.AsSha512Mechanism(),
		oauth.Auth{Token: os.Args[3]}.AsMechanism(),
		kerberos.Auth{Client: alice, Service: "kafka", PersistAfterAuth: true}.AsMechanism(),
	} {
		log.Print(mechanism.Name())
		producer := must(kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(mechanism)))
		must(producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("franz-go")}).First())
		producer.Close()
	}
}
