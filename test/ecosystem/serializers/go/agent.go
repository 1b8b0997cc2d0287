// franz-go's package sr; ../README.md has the protocol. The package leaves the encoding of a record to its caller.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"strings"

	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"
)

type order struct {
	ID       int    `avro:"id" json:"id"`
	Item     string `avro:"item" json:"item"`
	Customer struct {
		Name string `avro:"name" json:"name"`
	} `avro:"customer" json:"customer"`
}

type request struct {
	Do, URL, Login, Topic, Mode, Value string
	Schema                             sr.Schema
	Record                             order
}

func encodeProtobuf(value any) ([]byte, error) {
	field := func(out []byte, number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(out, number, protowire.BytesType), content)
	}
	record := value.(order)
	out := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(record.ID))
	return field(field(out, 2, []byte(record.Item)), 3, field(nil, 1, []byte(record.Customer.Name))), nil
}

// decodeProtobuf expects each field once, in the order of their numbers.
func decodeProtobuf(in []byte, value any) error {
	var fields [3][]byte
	for i := range fields {
		_, _, size := protowire.ConsumeField(in)
		if size < 0 {
			return protowire.ParseError(size)
		}
		fields[i], in = in[1:size], in[size:]
	}
	record := value.(*order)
	id, _ := protowire.ConsumeVarint(fields[0])
	customer, _ := protowire.ConsumeBytes(fields[2])
	record.ID = int(id)
	record.Item, _ = protowire.ConsumeString(fields[1])
	record.Customer.Name, _ = protowire.ConsumeString(customer[1:])
	return nil
}

// newSerde takes the format, and for Avro the schema and its references, from the registry.
func newSerde(ctx context.Context, client *sr.Client, id int) (*sr.Serde, error) {
	schema, err := client.SchemaByID(ctx, id)
	if err != nil {
		return nil, err
	}
	cache := &avro.SchemaCache{}
	for _, reference := range schema.References {
		target, err := client.SchemaByVersion(ctx, reference.Subject, reference.Version)
		if err == nil && schema.Type == sr.TypeAvro {
			_, err = avro.ParseWithCache(target.Schema.Schema, "", cache)
		}
		if err != nil {
			return nil, err
		}
	}
	serde := sr.NewSerde()
	switch schema.Type {
	case sr.TypeAvro:
		parsed, err := avro.ParseWithCache(schema.Schema, "", cache)
		if err != nil {
			return nil, err
		}
		serde.Register(id, order{}, sr.EncodeFn(func(value any) ([]byte, error) { return avro.Marshal(parsed, value) }),
			sr.DecodeFn(func(in []byte, value any) error { return avro.Unmarshal(parsed, in, value) }))
	case sr.TypeProtobuf:
		serde.Register(id, order{}, sr.Index(0), sr.EncodeFn(encodeProtobuf), sr.DecodeFn(decodeProtobuf))
	case sr.TypeJSON:
		serde.Register(id, order{}, sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal))
	}
	return serde, nil
}

func write(ctx context.Context, client *sr.Client, r request) (any, error) {
	var found sr.SubjectSchema
	var err error
	switch subject := r.Topic + "-value"; r.Mode {
	case "register":
		found, err = client.CreateSchema(ctx, subject, r.Schema)
	case "lookup":
		found, err = client.LookupSchema(ctx, subject, r.Schema)
	case "latest":
		found, err = client.SchemaByVersion(ctx, subject, -1)
	}
	if err != nil {
		return nil, err
	}
	serde, err := newSerde(ctx, client, found.ID)
	if err != nil {
		return nil, err
	}
	value, err := serde.Encode(r.Record)
	return map[string]any{"value": hex.EncodeToString(value), "headers": struct{}{}}, err
}

func read(ctx context.Context, client *sr.Client, r request) (any, error) {
	value, err := hex.DecodeString(r.Value)
	if err != nil {
		return nil, err
	}
	id, _, err := sr.NewSerde().DecodeID(value)
	if err != nil {
		return nil, err
	}
	serde, err := newSerde(ctx, client, id)
	if err != nil {
		return nil, err
	}
	var record order
	err = serde.Decode(value, &record)
	return map[string]any{"record": record}, err
}

func answer(r request) (any, error) {
	options := []sr.ClientOpt{sr.URLs(r.URL)}
	if user, password, given := strings.Cut(r.Login, ":"); given {
		options = append(options, sr.BasicAuth(user, password))
	}
	client, err := sr.NewClient(options...)
	if err != nil {
		return nil, err
	}
	if r.Do == "write" {
		return write(context.Background(), client, r)
	}
	return read(context.Background(), client, r)
}

func main() {
	for requests := json.NewDecoder(os.Stdin); requests.More(); {
		var r request
		if err := requests.Decode(&r); err != nil {
			panic(err)
		}
		result, err := answer(r)
		if refusal := new(sr.ResponseError); errors.As(err, &refusal) {
			result = map[string]any{"error": err.Error(), "status": refusal.StatusCode}
		} else if err != nil {
			result = map[string]any{"error": err.Error()}
		}
		if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
			panic(err)
		}
	}
}
