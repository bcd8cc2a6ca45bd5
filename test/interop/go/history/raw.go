package main

import (
	"context"
	"math/rand"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/rawkv"
	"google.golang.org/grpc"
)

// Long enough that nothing expires during a run.
const ttlSeconds = 3600

type rawWorker struct {
	client   *rawkv.Client
	attempts *attempts
	history  *history
	keys     []string
	hasTTL   bool
	// seen is what this client expects when it swaps.
	seen values
}

func rawWorkload(pd []string, version kvrpcpb.APIVersion, keys []string) workload {
	load := workload{name: "raw", history: &history{}}
	for range rawClients {
		counted := &attempts{waiting: map[attempt]bool{}}
		dial := rawkv.WithGRPCDialOptions(
			grpc.WithChainStreamInterceptor(counted.intercept),
			grpc.WithChainUnaryInterceptor(counted.interceptCall),
		)
		security := rawkv.WithSecurity(config.GetGlobalConfig().Security)
		client := must(rawkv.NewClientWithOpts(context.Background(), pd, rawkv.WithAPIVersion(version), dial, security))
		load.workers = append(load.workers, &rawWorker{
			client:   client.SetAtomicForCAS(true),
			attempts: counted,
			history:  load.history,
			keys:     keys,
			hasTTL:   version != kvrpcpb.APIVersion_V1,
			seen:     values{},
		})
	}
	return load
}

func (w *rawWorker) step(ctx context.Context, random *rand.Rand) error {
	key := w.keys[random.Intn(len(w.keys))]
	switch dice := random.Intn(20); {
	case dice < 8:
		return w.get(ctx, key)
	case dice < 14:
		return w.put(ctx, key, w.hasTTL && dice%2 == 0)
	case dice < 15:
		return w.write(operation{group: key, writes: values{key: ""}}, func(*operation) error {
			return w.client.Delete(ctx, []byte(key))
		})
	default:
		return w.swap(ctx, key)
	}
}

func (w *rawWorker) readAll(ctx context.Context) error {
	for _, key := range w.keys {
		if err := w.get(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

func (w *rawWorker) get(ctx context.Context, key string) error {
	call := now()
	value, err := w.client.Get(ctx, []byte(key))
	if err == nil {
		w.seen[key] = string(value)
		w.history.add(call, operation{group: key, reads: values{key: string(value)}})
	}
	return err
}

func (w *rawWorker) put(ctx context.Context, key string, expires bool) error {
	value := newValue()
	var ttl uint64
	if expires {
		ttl = ttlSeconds
	}
	return w.write(operation{group: key, writes: values{key: value}}, func(*operation) error {
		w.seen[key] = value
		return w.client.PutWithTTL(ctx, []byte(key), []byte(value), ttl)
	})
}

func (w *rawWorker) swap(ctx context.Context, key string) error {
	expected, value := w.seen[key], newValue()
	var previous []byte
	if expected != "" {
		previous = []byte(expected)
	}
	asked := operation{group: key, reads: values{key: expected}, writes: values{key: value}}
	return w.write(asked, func(answered *operation) error {
		found, swapped, err := w.client.CompareAndSwap(ctx, []byte(key), previous, []byte(value))
		w.seen[key] = value
		if !swapped {
			w.seen[key] = string(found)
			*answered = operation{group: key, reads: values{key: string(found)}}
		}
		return err
	})
}

// write records what `run` does. client-go silently sends a raw write again when a connection
// breaks, so the write can take effect more than once, on TiKV too. Each attempt that got no answer
// is therefore an open operation of its own.
func (w *rawWorker) write(asked operation, run func(answered *operation) error) error {
	call, answered := now(), asked
	w.attempts.reset()
	err := run(&answered)
	unanswered := w.attempts.unanswered()
	if err == nil {
		w.history.add(call, answered)
	} else {
		// The call may have given up on an attempt that is still to be sent, or just answered.
		unanswered++
	}
	asked.open = true
	for range unanswered {
		w.history.add(call, asked)
	}
	return err
}

func (w *rawWorker) knownPds() []string {
	return w.client.GetPDClient().GetServiceDiscovery().GetServiceURLs()
}
