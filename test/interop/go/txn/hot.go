package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
)

const attemptsMax = 10

// hotChecks each add 1 to a counter on which other programs queue without a break.
func hotChecks(key []byte) (all []check) {
	for name, how := range map[string]mode{"two phases": optimistic, "async commit": asyncCommit, "one phase": onePC} {
		for _, think := range []time.Duration{0, 400 * time.Millisecond} {
			all = append(all, check{fmt.Sprintf("%s after %v", name, think), func(ctx context.Context, s *suite) error {
				for attempt := 1; ; attempt++ {
					err := addOne(ctx, s, key, how, think)
					if !tikverr.IsErrWriteConflict(err) || attempt == attemptsMax {
						return err
					}
				}
			}})
		}
	}
	return all
}

func addOne(ctx context.Context, s *suite, key []byte, how mode, think time.Duration) error {
	txn, err := s.client.Begin()
	if err != nil {
		return err
	}
	how(txn)
	value, err := get(ctx, txn, key)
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
