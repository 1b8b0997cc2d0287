package dohle

import (
	"encoding/json"
	"maps"
)

// Rule is a fault rule.
type Rule struct {
	ID    int
	dohle *Dohle
	final *struct{ Fired int }
}

// Request is a request that the server received.
type Request struct {
	Sequence, Time         int64
	Node, Version          int
	API, Client, Principal string
	CorrelationID          int `json:"correlation_id"`
	Topics                 []string
	Rule                   *int // The rule that fired.
	Body                   map[string]any
	Records                []Record // Of a Produce request. Nil if they are damaged or too large.
}

// Record is a record of a Produce request. Key and Value are nil if they are null.
type Record struct {
	Topic      string
	Partition  int
	Timestamp  int64
	Key, Value []byte
	Headers    []Header
}

// Header is a header of a record. Value is nil if it is null.
type Header struct {
	Name  string
	Value []byte
}

// UnmarshalJSON reads a record of the control protocol, whose bytes are either text or base64.
func (r *Record) UnmarshalJSON(text []byte) error {
	type fields Record
	var wire struct {
		fields
		Key, Value             *string
		KeyBase64, ValueBase64 []byte
	}
	err := json.Unmarshal(text, &wire)
	*r = Record(wire.fields)
	r.Key, r.Value = bytesOf(wire.Key, wire.KeyBase64), bytesOf(wire.Value, wire.ValueBase64)
	return err
}

// UnmarshalJSON reads a header of the control protocol.
func (h *Header) UnmarshalJSON(text []byte) error {
	var wire struct {
		Name        string
		Value       *string
		ValueBase64 []byte
	}
	err := json.Unmarshal(text, &wire)
	*h = Header{wire.Name, bytesOf(wire.Value, wire.ValueBase64)}
	return err
}

func bytesOf(text *string, binary []byte) []byte {
	if text == nil {
		return binary
	}
	return []byte(*text)
}

// Fault adds a rule, such as Fault("Produce", Keys{"error": "NOT_LEADER_OR_FOLLOWER", "times": 2}).
func (d *Dohle) Fault(api string, keys Keys) (*Rule, error) {
	rule := &Rule{dohle: d}
	if err := d.Command(rule, "add", Keys{"api": api}, keys); err != nil {
		return nil, err
	}
	return rule, nil
}

// Fired returns how often the rule has fired.
func (r *Rule) Fired() (int, error) {
	if r.final != nil {
		return r.final.Fired, nil
	}
	var reply struct{ Fired int }
	err := r.dohle.Command(&reply, "rule", r.ID)
	return reply.Fired, err
}

// Remove removes the rule. It must not run concurrently with Fired.
func (r *Rule) Remove() error {
	if r.final != nil {
		return nil
	}
	return r.dohle.Command(&r.final, "remove", r.ID)
}

// Requests returns the matching requests that the server still keeps, oldest first. An empty api matches all.
func (d *Dohle) Requests(api string, matchers Keys) ([]Request, error) {
	keys := Keys{"limit": 16384}
	if api != "" {
		keys["api"] = api
	}
	maps.Copy(keys, matchers)
	var reply struct{ Requests []Request }
	err := d.Command(&reply, "requests", keys)
	return reply.Requests, err
}

// Reset removes all rules, forgets the received requests, and restores killed, stopped, paused, fenced and full nodes.
func (d *Dohle) Reset() error { return d.Command(nil, "reset") }

// ExpireMember removes members as if their sessions had timed out, and returns their number.
// which is nil for all, or has "member" or "client".
func (d *Dohle) ExpireMember(group string, which Keys) (int, error) {
	var reply struct{ Members int }
	err := d.Command(&reply, "expire-member", Keys{"group": group}, which)
	return reply.Members, err
}

// Rebalance makes the group begin a rebalance.
func (d *Dohle) Rebalance(group string) error {
	return d.Command(nil, "rebalance", Keys{"group": group})
}

// MoveCoordinator returns the new coordinator. which has "group" or "transactional_id", and may have "node".
func (d *Dohle) MoveCoordinator(which Keys) (int, error) { return d.node("move-coordinator", which) }

// ExpireTransaction aborts the open transaction as if it had timed out.
func (d *Dohle) ExpireTransaction(transactionalID string) error {
	return d.Command(nil, "expire-transaction", Keys{"transactional_id": transactionalID})
}

// Leader returns the partition's leader, or -1.
func (d *Dohle) Leader(topic string, partition int) (int, error) {
	return d.node("leader", topic, partition)
}

// MoveLeader returns when the node leads the partition.
func (d *Dohle) MoveLeader(topic string, partition, node int) error {
	return d.Command(nil, "leader", topic, partition, node)
}

// Kill kills the nodes with SIGKILL.
func (d *Dohle) Kill(nodes ...int) error { return d.onNodes("kill", nodes) }

// Stop shuts the nodes down cleanly.
func (d *Dohle) Stop(nodes ...int) error { return d.onNodes("stop", nodes) }

// Start starts stopped nodes with the same ports and data.
func (d *Dohle) Start(nodes ...int) error { return d.onNodes("start", nodes) }

// Restart stops and starts the nodes.
func (d *Dohle) Restart(nodes ...int) error { return d.onNodes("restart", nodes) }

// Pause sends the nodes SIGSTOP.
func (d *Dohle) Pause(nodes ...int) error { return d.onNodes("pause", nodes) }

// Resume sends the nodes SIGCONT.
func (d *Dohle) Resume(nodes ...int) error { return d.onNodes("resume", nodes) }

// Fence makes the controller fence the brokers, which keep running.
func (d *Dohle) Fence(nodes ...int) error { return d.onNodes("fence", nodes) }

// Unfence undoes Fence.
func (d *Dohle) Unfence(nodes ...int) error { return d.onNodes("unfence", nodes) }

// FillDisk leaves no space in the nodes' log directories.
func (d *Dohle) FillDisk(nodes ...int) error { return d.onNodes("fill-disk", nodes) }

// FreeDisk undoes FillDisk.
func (d *Dohle) FreeDisk(nodes ...int) error { return d.onNodes("free-disk", nodes) }

func (d *Dohle) onNodes(name string, nodes []int) error {
	words := make([]any, len(nodes))
	for i, node := range nodes {
		words[i] = node
	}
	return d.Command(nil, name, words...)
}

func (d *Dohle) node(name string, words ...any) (int, error) {
	var reply struct{ Node int }
	err := d.Command(&reply, name, words...)
	return reply.Node, err
}
