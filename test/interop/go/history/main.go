// Records what unmodified client-go clients see while a test breaks the cluster, and lets porcupine
// decide whether that history is linearizable.
//
// While it runs it prints "DONE n" with the number of answered operations, and "KNOWS n" with the
// fewest members of PD that one of its clients knows. When its input ends, it
// reads every key once more, prints "PASS name" or "FAIL name: reason" for the raw and for the
// transactional history, and exits with 1 if one failed. With -recorded it only judges its input.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/config"
)

const (
	rawClients = 4
	txnClients = 2
	// An operation that takes longer stays open in the history.
	operationTimeout = 5 * time.Second
	lastReadTimeout  = 2 * time.Minute
	thinkMax         = 30 * time.Millisecond
)

// A worker is one client with at most one operation under way.
type worker interface {
	// step runs a random operation and records it.
	step(ctx context.Context, random *rand.Rand) error
	// readAll records a read of every key, so that a lost write cannot stay unnoticed.
	readAll(ctx context.Context) error
	// knownPds returns the members of PD to which the client can turn.
	knownPds() []string
}

type workload struct {
	name    string
	history *history
	workers []worker
}

func must[T any](value T, err error) T {
	if err != nil {
		fmt.Printf("FAIL open: %v\n", err)
		os.Exit(1)
	}
	return value
}

func work(w worker, random *rand.Rand, stopped *atomic.Bool) {
	for !stopped.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
		// Errors are a part of the history.
		_ = w.step(ctx, random)
		cancel()
		time.Sleep(time.Duration(random.Int63n(int64(thinkMax))))
	}
}

// report prints the progress of the slowest workload, so that the test waits for each of them.
func report(workloads []workload, stopped *atomic.Bool) {
	for !stopped.Load() {
		least := workloads[0].history.answered()
		known := math.MaxInt
		for _, load := range workloads {
			least = min(least, load.history.answered())
			for _, w := range load.workers {
				known = min(known, len(w.knownPds()))
			}
		}
		fmt.Printf("DONE %d\nKNOWS %d\n", least, known)
		time.Sleep(100 * time.Millisecond)
	}
}

func finish(load workload) error {
	ctx, cancel := context.WithTimeout(context.Background(), lastReadTimeout)
	defer cancel()
	for {
		err := load.workers[0].readAll(ctx)
		if err == nil {
			return load.history.check()
		}
		if ctx.Err() != nil {
			return fmt.Errorf("the last read: %w", err)
		}
		time.Sleep(thinkMax)
	}
}

// verdict prints the line for a history, and returns its exit code.
func verdict(name string, err error) int {
	if err != nil {
		fmt.Printf("FAIL %s: %v\n", name, err)
		return 1
	}
	fmt.Printf("PASS %s\n", name)
	return 0
}

func main() {
	pd := flag.String("pd", "127.0.0.1:2379", "PD addresses, comma separated")
	api := flag.String("api", "V1", "V1 | V1TTL | V2")
	rawKeys := flag.String("raw", "", "the raw keys, comma separated")
	txnKeys := flag.String("txn", "", "the transactional keys, comma separated; none = no transactions")
	seed := flag.Int64("seed", 1, "chooses the operations")
	ca := flag.String("cacert", "", "certificates of the cluster's authority; turns TLS on")
	cert := flag.String("cert", "", "the clients' certificate")
	key := flag.String("key", "", "its private key")
	recorded := flag.Bool("recorded", false, "judge the history on standard input")
	flag.Parse()
	if *recorded {
		os.Exit(verdict("recorded", checkRecorded(os.Stdin)))
	}
	config.UpdateGlobal(func(c *config.Config) { c.Security = config.NewSecurity(*ca, *cert, *key, nil) })

	addresses := strings.Split(*pd, ",")
	version := kvrpcpb.APIVersion(kvrpcpb.APIVersion_value[*api])
	workloads := []workload{rawWorkload(addresses, version, strings.Split(*rawKeys, ","))}
	if *txnKeys != "" {
		workloads = append(workloads, txnWorkload(addresses, version, strings.Split(*txnKeys, ",")))
	}

	var stopped atomic.Bool
	var running sync.WaitGroup
	seeds := rand.New(rand.NewSource(*seed))
	for _, load := range workloads {
		for _, w := range load.workers {
			random := rand.New(rand.NewSource(seeds.Int63()))
			running.Go(func() { work(w, random, &stopped) })
		}
	}
	running.Go(func() { report(workloads, &stopped) })
	_, _ = io.Copy(io.Discard, os.Stdin)
	stopped.Store(true)
	running.Wait()

	code := 0
	for _, load := range workloads {
		code |= verdict(load.name, finish(load))
	}
	os.Exit(code)
}
