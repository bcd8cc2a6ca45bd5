package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

const attemptsMax = 3

// Three attempts are usual. The rest are for a machine that stalls.
const unfairAttemptsMax = 20

// hotChecks each add 1 to a counter on which other programs queue without a break. Only a pessimistic transaction
// has a place in that queue. Without fair locking, the store must hold the key while the client fetches a timestamp.
func hotChecks(key []byte) (all []check) {
	for name, how := range map[string]mode{"two phases": optimistic, "async commit": asyncCommit, "one phase": onePC} {
		for _, think := range []time.Duration{0, 400 * time.Millisecond} {
			all = append(all, check{fmt.Sprintf("%s after %v", name, think), func(ctx context.Context, s *suite) error {
				return addOne(ctx, s, key, how, think, lockNewest)
			}})
		}
	}
	for _, trip := range []time.Duration{0, 200 * time.Millisecond} {
		all = append(all, check{fmt.Sprintf("without fair locking, %v away", trip), func(ctx context.Context, s *suite) error {
			return addOne(ctx, s, key, optimistic, 0, lockUnfairly(trip))
		}})
	}
	return all
}

type locker func(ctx context.Context, s *suite, txn *transaction.KVTxn, key []byte) ([]byte, error)

// lockUnfairly asks again after each WriteConflict, with a timestamp that is `trip` old when it arrives.
func lockUnfairly(trip time.Duration) locker {
	return func(ctx context.Context, s *suite, txn *transaction.KVTxn, key []byte) ([]byte, error) {
		for attempt := 1; ; attempt++ {
			forUpdateTS, err := s.client.GetTimestamp(ctx)
			if err != nil {
				return nil, err
			}
			time.Sleep(trip)
			lockCtx := kv.NewLockCtx(forUpdateTS, kv.LockAlwaysWait, time.Now())
			lockCtx.InitReturnValues(1)
			err = txn.LockKeys(ctx, lockCtx, key)
			if !tikverr.IsErrWriteConflict(err) || attempt == unfairAttemptsMax {
				return lockCtx.Values[string(key)].Value, err
			}
		}
	}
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

func addOne(ctx context.Context, s *suite, key []byte, how mode, think time.Duration, lock locker) error {
	txn, err := s.client.Begin()
	if err != nil {
		return err
	}
	how(txn)
	pessimistic(txn)
	value, err := lock(ctx, s, txn, key)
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
