// Checks of etcd's client library for Go against PD's port: sessions, mutexes and elections. It prints a
// line per check, "PASS name" or "FAIL name: reason", and exits 1 if any check failed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

type check struct {
	name string
	run  func(ctx context.Context, client *clientv3.Client) error
}

var checks = []check{
	{"mutex", mutex},
	{"try lock", tryLock},
	{"session", session},
	{"election", election},
	{"transaction", transaction},
}

func main() {
	pd := flag.String("pd", "127.0.0.1:2379", "address of PD")
	flag.Parse()
	config := clientv3.Config{Endpoints: []string{*pd}, DialTimeout: 30 * time.Second}
	client, err := clientv3.New(config)
	if err != nil {
		fmt.Printf("FAIL open: %v\n", err)
		os.Exit(1)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	failed := false
	for _, c := range checks {
		if err := c.run(ctx, client); err != nil {
			failed = true
			fmt.Printf("FAIL %s: %v\n", c.name, err)
			continue
		}
		fmt.Printf("PASS %s\n", c.name)
	}
	if failed {
		os.Exit(1)
	}
}

// Ten sessions change a counter that only the lock protects.
func mutex(ctx context.Context, client *clientv3.Client) error {
	const workers, rounds = 10, 3
	counter := 0
	failures := make(chan error, workers)
	var wait sync.WaitGroup
	for worker := 0; worker < workers; worker++ {
		wait.Add(1)
		go func() {
			defer wait.Done()
			s, err := concurrency.NewSession(client)
			if err != nil {
				failures <- err
				return
			}
			defer s.Close()
			m := concurrency.NewMutex(s, "counter")
			for round := 0; round < rounds; round++ {
				if err := m.Lock(ctx); err != nil {
					failures <- err
					return
				}
				value := counter
				time.Sleep(time.Millisecond)
				counter = value + 1
				if err := m.Unlock(ctx); err != nil {
					failures <- err
					return
				}
			}
		}()
	}
	wait.Wait()
	close(failures)
	for err := range failures {
		return err
	}
	if counter != workers*rounds {
		return fmt.Errorf("the counter is %d", counter)
	}
	return nil
}

func tryLock(ctx context.Context, client *clientv3.Client) error {
	first, err := concurrency.NewSession(client)
	if err != nil {
		return err
	}
	second, err := concurrency.NewSession(client)
	if err != nil {
		return err
	}
	defer second.Close()
	held, other := concurrency.NewMutex(first, "try"), concurrency.NewMutex(second, "try")
	if err := held.TryLock(ctx); err != nil {
		return err
	}
	if err := other.TryLock(ctx); !errors.Is(err, concurrency.ErrLocked) {
		return fmt.Errorf("a held lock: %v", err)
	}
	// The lock ends with its session.
	if err := first.Close(); err != nil {
		return err
	}
	return other.Lock(ctx)
}

// A session lives as long as it is kept alive, and ends after its time when it is not.
func session(ctx context.Context, client *clientv3.Client) error {
	s, err := concurrency.NewSession(client, concurrency.WithTTL(5))
	if err != nil {
		return err
	}
	if _, err := client.Put(ctx, "alive", "1", clientv3.WithLease(s.Lease())); err != nil {
		return err
	}
	select {
	case <-s.Done():
		return errors.New("it ended while it was kept alive")
	case <-time.After(7 * time.Second):
	}
	watch := client.Watch(ctx, "alive")
	s.Orphan()
	for response := range watch {
		for _, event := range response.Events {
			if event.Type == clientv3.EventTypeDelete {
				return nil
			}
		}
	}
	return errors.New("its key is still there")
}

func election(ctx context.Context, client *clientv3.Client) error {
	sessions := make([]*concurrency.Session, 2)
	for i := range sessions {
		s, err := concurrency.NewSession(client)
		if err != nil {
			return err
		}
		defer s.Close()
		sessions[i] = s
	}
	first, second := concurrency.NewElection(sessions[0], "sql"), concurrency.NewElection(sessions[1], "sql")
	if _, err := first.Leader(ctx); !errors.Is(err, concurrency.ErrElectionNoLeader) {
		return fmt.Errorf("a leader before the election: %v", err)
	}
	seen := second.Observe(ctx)
	if err := first.Campaign(ctx, "one"); err != nil {
		return err
	}
	won := make(chan error, 1)
	go func() { won <- second.Campaign(ctx, "two") }()
	for _, expected := range []string{"one", "uno", "two"} {
		leader := <-seen
		if len(leader.Kvs) == 0 || string(leader.Kvs[0].Value) != expected {
			return fmt.Errorf("%v instead of %s", leader.Kvs, expected)
		}
		switch expected {
		case "one":
			if err := first.Proclaim(ctx, "uno"); err != nil {
				return err
			}
		case "uno":
			if err := first.Resign(ctx); err != nil {
				return err
			}
		}
	}
	return <-won
}

// Software transactional memory: concurrent transfers keep the sum.
func transaction(ctx context.Context, client *clientv3.Client) error {
	const transfers = 10
	for _, account := range []string{"from", "to"} {
		if _, err := client.Put(ctx, account, "aaaaaaaaaa"); err != nil {
			return err
		}
	}
	failures := make(chan error, transfers)
	for i := 0; i < transfers; i++ {
		go func() {
			_, err := concurrency.NewSTM(client, func(stm concurrency.STM) error {
				from, to := stm.Get("from"), stm.Get("to")
				stm.Put("from", from[1:])
				stm.Put("to", to+from[:1])
				return nil
			})
			failures <- err
		}()
	}
	for i := 0; i < transfers; i++ {
		if err := <-failures; err != nil {
			return err
		}
	}
	got, err := client.Get(ctx, "to")
	if err != nil {
		return err
	}
	if length := len(got.Kvs[0].Value); length != 2*transfers {
		return fmt.Errorf("%d arrived", length)
	}
	return nil
}
