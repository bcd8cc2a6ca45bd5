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

const attemptsMax = 100

// hotChecks each add 1 to a counter on which other programs queue without a break. Only a pessimistic transaction
// gets a place in that queue.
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

// lockNewest asks again after each conflict, as TiDB repeats a statement.
func lockNewest(ctx context.Context, s *suite, txn *transaction.KVTxn, key []byte) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		forUpdateTS, err := s.client.GetTimestamp(ctx)
		if err != nil {
			return nil, err
		}
		lockCtx := kv.NewLockCtx(forUpdateTS, kv.LockAlwaysWait, time.Now())
		lockCtx.InitReturnValues(1)
		err = txn.LockKeys(ctx, lockCtx, key)
		if !tikverr.IsErrWriteConflict(err) || attempt == attemptsMax {
			return lockCtx.Values[string(key)].Value, err
		}
	}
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
