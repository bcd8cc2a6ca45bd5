package main

import (
	"context"
	"fmt"
	"time"

	"github.com/tikv/client-go/v2/tikv"
)

// pipelines sends each transaction in three parts. The second replaces the first's values, the third
// deletes some keys; the client reads back what it no longer holds.
func pipelines(ctx context.Context, s *suite) error {
	const keys = 300
	key := func(i int) []byte { return []byte(fmt.Sprintf("pipelined-%03d", i)) }
	for _, commit := range []bool{false, true} {
		txn, err := s.client.Begin(pipelined)
		if err != nil {
			return err
		}
		for part := 0; part < 3; part++ {
			for i := 0; i < keys; i++ {
				if part < 2 {
					err = txn.Set(key(i), []byte(fmt.Sprintf("%d of part %d", i, part)))
				} else if i%3 == 0 {
					err = txn.Delete(key(i))
				}
				if err != nil {
					return err
				}
			}
			if _, err := txn.GetMemBuffer().Flush(true); err != nil {
				return err
			}
			if err := txn.GetMemBuffer().FlushWait(); err != nil {
				return err
			}
		}
		value, err := get(ctx, txn, key(1))
		if err != nil || string(value) != "1 of part 1" {
			return fmt.Errorf("its own write is read as %q: %w", value, err)
		}
		if value, err = get(ctx, txn, key(3)); err != nil || value != nil {
			return fmt.Errorf("a key that it deleted is read as %q: %w", value, err)
		}
		want := map[string]string{"pipelined-001": "", "pipelined-003": ""}
		if commit {
			want["pipelined-001"] = "1 of part 1"
			err = txn.Commit(ctx)
		} else {
			err = txn.Rollback()
		}
		if err != nil {
			return err
		}
		if err := expect(ctx, s.other, want); err != nil {
			return fmt.Errorf("commit %v: %w", commit, err)
		}
	}
	return noLocksLeft(ctx, s, "pipelined-")
}

// noLocksLeft waits until the client has ended the locks of the keys behind its back.
func noLocksLeft(ctx context.Context, s *suite, prefix string) error {
	store := tikv.StoreProbe{KVStore: s.other.KVStore}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		ts, err := s.other.GetTimestamp(ctx)
		if err != nil {
			return err
		}
		locks, err := store.ScanLocks(ctx, []byte(prefix), []byte(prefix+"~"), ts)
		if err != nil || len(locks) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d locks are left", len(locks))
		}
	}
}
