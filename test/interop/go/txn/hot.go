package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

const attemptsMax = 3

// hotChecks each add 1 to a counter on which other programs queue without a break. Only a pessimistic transaction
// with fair locking keeps its place in that queue. Without it, a woken request has to race for the key with a new
// timestamp, which a slow client loses every time.
func hotChecks(key []byte) (all []check) {
	for name, how := range map[string]mode{"two phases": optimistic, "async commit": asyncCommit, "one phase": onePC} {
		for _, think := range []time.Duration{0, 400 * time.Millisecond} {
			all = append(all, check{fmt.Sprintf("%s after %v", name, think), func(ctx context.Context, s *suite) error {
				return addOne(ctx, s, key, how, think)
			}})
		}
	}
	return all
}

// lockNewest asks again after a lock that was granted over a conflict, as TiDB repeats a statement.
func lockNewest(ctx context.Context, s *suite, txn *transaction.KVTxn, key []byte) ([]byte, error) {
	txn.StartAggressiveLocking()
	for attempt := 1; attempt <= attemptsMax; attempt++ {
		forUpdateTS, err := s.client.GetTimestamp(ctx)
		if err != nil {
			return nil, err
		}
		lockCtx := kv.NewLockCtx(forUpdateTS, kv.LockAlwaysWait, time.Now())
		lockCtx.InitReturnValues(1)
		if err := txn.LockKeys(ctx, lockCtx, key); err != nil {
			return nil, err
		}
		if lockCtx.MaxLockedWithConflictTS == 0 {
			txn.DoneAggressiveLocking(ctx)
			return lockCtx.Values[string(key)].Value, nil
		}
		txn.RetryAggressiveLocking(ctx)
	}
	return nil, fmt.Errorf("still a conflict after %d attempts", attemptsMax)
}

func addOne(ctx context.Context, s *suite, key []byte, how mode, think time.Duration) error {
	txn, err := s.client.Begin()
	if err != nil {
		return err
	}
	how(txn)
	pessimistic(txn)
	value, err := lockNewest(ctx, s, txn, key)
	if err != nil {
		return err
	}
	count, err := strconv.Atoi(string(value))
	if err != nil {
		return err
	}
	time.Sleep(think)
	if err := txn.Set(key, []byte(strconv.Itoa(count+1))); err != nil {
		return err
	}
	return txn.Commit(ctx)
}
