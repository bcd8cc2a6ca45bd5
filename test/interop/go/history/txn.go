package main

import (
	"context"
	"math/rand"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

const (
	txnGroup   = "the transactional keys"
	lockWaitMs = 1000
)

// A txnWorker reads all keys in one snapshot, or writes two of them. A transaction that writes reads
// only what it writes, so snapshot isolation allows no write skew, and the history must be
// linearizable with all keys as one object.
type txnWorker struct {
	client  *txnkv.Client
	history *history
	keys    []string
}

func txnWorkload(pd []string, version kvrpcpb.APIVersion, keys []string) workload {
	load := workload{name: "txn", history: &history{}}
	for range txnClients {
		client := must(txnkv.NewClient(pd, txnkv.WithAPIVersion(version)))
		load.workers = append(load.workers, &txnWorker{client, load.history, keys})
	}
	return load
}

func read(ctx context.Context, txn *transaction.KVTxn, keys []string) (values, error) {
	found := values{}
	for _, key := range keys {
		entry, err := txn.Get(ctx, []byte(key))
		if err != nil && !tikverr.IsErrNotFound(err) {
			return nil, err
		}
		found[key] = string(entry.Value)
	}
	return found, nil
}

func (w *txnWorker) readAll(ctx context.Context) error {
	call := now()
	txn, err := w.client.Begin()
	if err != nil {
		return err
	}
	defer txn.Rollback()
	found, err := read(ctx, txn, w.keys)
	if err == nil {
		w.history.add(call, operation{group: txnGroup, reads: found})
	}
	return err
}

func (w *txnWorker) step(ctx context.Context, random *rand.Rand) error {
	if random.Intn(3) == 0 {
		return w.readAll(ctx)
	}
	call := now()
	txn, err := w.client.Begin()
	if err != nil {
		return err
	}
	txn.SetPessimistic(random.Intn(2) == 0)
	txn.SetEnableAsyncCommit(random.Intn(2) == 0)
	txn.SetEnable1PC(random.Intn(2) == 0)
	order := random.Perm(len(w.keys))
	op, err := prepare(ctx, txn, []string{w.keys[order[0]], w.keys[order[1]]})
	if err != nil {
		_ = txn.Rollback()
		return err
	}
	err = txn.Commit(ctx)
	// A conflict is a sure failure: the check fails if anybody reads that transaction's values.
	if !tikverr.IsErrWriteConflict(err) {
		op.open = err != nil
		w.history.add(call, op)
	}
	return err
}

// prepare reads the keys and gives them new values.
func prepare(ctx context.Context, txn *transaction.KVTxn, keys []string) (operation, error) {
	op := operation{group: txnGroup, writes: values{}}
	var err error
	if op.reads, err = read(ctx, txn, keys); err != nil {
		return op, err
	}
	for _, key := range keys {
		if txn.IsPessimistic() {
			// Locked as of start_ts, so that a write since the read is a conflict.
			lock := kv.NewLockCtx(txn.StartTS(), lockWaitMs, time.Now())
			if err := txn.LockKeys(ctx, lock, []byte(key)); err != nil {
				return op, err
			}
		}
		op.writes[key] = newValue()
		if err := txn.Set([]byte(key), []byte(op.writes[key])); err != nil {
			return op, err
		}
	}
	return op, nil
}

func (w *txnWorker) knownPds() []string {
	return w.client.GetPDClient().GetServiceDiscovery().GetServiceURLs()
}
