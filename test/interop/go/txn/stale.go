package main

import (
	"context"
	"fmt"
	"time"

	"github.com/tikv/client-go/v2/tikv"
)

// staleReads reads at timestamps that no replica knows to be safe yet, beside async commits of the same keys. A store
// that waits for its safe timestamp, which advances every 20 s, does not get through in time.
func staleReads(ctx context.Context, s *suite) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for round := 0; round < 40; round++ {
		pairs := map[string]string{"a-stale": fmt.Sprint(round), "z-stale": fmt.Sprint(round)}
		written := make(chan error, 1)
		go func() {
			_, err := write(ctx, s.client, asyncCommit, pairs)
			written <- err
		}()
		time.Sleep(time.Duration(round%10) * 300 * time.Microsecond)
		reader, err := s.other.Begin()
		if err != nil {
			return err
		}
		reader.GetSnapshot().SetIsStalenessReadOnly(true)
		seen := map[string]string{}
		for key := range pairs {
			value, err := get(ctx, reader, []byte(key))
			if err != nil {
				return err
			}
			seen[key] = string(value)
		}
		if err := <-written; err != nil {
			return err
		}
		// If the stale read had not raised max_ts, the commit could have slipped below its timestamp.
		again, err := s.other.Begin(tikv.WithStartTS(reader.StartTS()))
		if err != nil {
			return err
		}
		if err := expectIn(ctx, again, seen); err != nil {
			return err
		}
	}
	return nil
}
