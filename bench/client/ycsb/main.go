// Runs a YCSB workload with go-ycsb's TiKV or etcd driver:
//
//	ycsb tikv|etcd fill|insert|run NAME=VALUE...
//
// "fill" writes recordcount records in batches. "insert" (YCSB's load phase) and "run" (its transaction
// phase) last for the property "seconds". They print the line "begin" after a warm-up and a line of JSON
// at the end, so that the caller can read the server's processor time for just the measured operations.
//
// go-ycsb's own program imports the drivers of twenty databases; this one imports two.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/magiconair/properties"
	_ "github.com/pingcap/go-ycsb/db/etcd"
	_ "github.com/pingcap/go-ycsb/db/tikv"
	"github.com/pingcap/go-ycsb/pkg/client"
	"github.com/pingcap/go-ycsb/pkg/measurement"
	"github.com/pingcap/go-ycsb/pkg/prop"
	_ "github.com/pingcap/go-ycsb/pkg/workload"
	"github.com/pingcap/go-ycsb/pkg/ycsb"
)

const (
	fillBatch = 100
	// The warm-up opens the connections and loads the client's cache of Regions.
	warmUpShare = 0.1
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// processorSeconds returns the processor time of this process so far.
func processorSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

// inThreads calls work with the context of each thread, and waits for all of them.
func inThreads(threads []context.Context, work func(context.Context)) {
	var group sync.WaitGroup
	for _, ctx := range threads {
		group.Go(func() { work(ctx) })
	}
	group.Wait()
}

// repeat runs the operation in every thread, at least once. It returns the latencies of the operations that
// succeeded, and the errors of the others.
func repeat(threads []context.Context, seconds float64, operation func(context.Context) error) ([]time.Duration, []error) {
	end := time.Now().Add(time.Duration(seconds * float64(time.Second)))
	var lock sync.Mutex
	var latencies []time.Duration
	var failures []error
	inThreads(threads, func(ctx context.Context) {
		for start := time.Now(); ; {
			err := operation(ctx)
			now := time.Now()
			lock.Lock()
			if err == nil {
				latencies = append(latencies, now.Sub(start))
			} else {
				failures = append(failures, err)
			}
			lock.Unlock()
			if now.After(end) {
				return
			}
			start = now
		}
	})
	return latencies, failures
}

func measure(threads []context.Context, seconds float64, operation func(context.Context) error) {
	repeat(threads, warmUpShare*seconds, operation)
	fmt.Println("begin")
	start, used := time.Now(), processorSeconds()
	latencies, failures := repeat(threads, seconds, operation)
	if len(latencies) == 0 {
		check(failures[0])
	}
	result := map[string]any{
		"seconds":  time.Since(start).Seconds(),
		"clientUs": 1e6 * (processorSeconds() - used),
		"done":     len(latencies),
		"failed":   len(failures),
	}
	slices.Sort(latencies)
	result["p50Us"] = latencies[len(latencies)/2].Microseconds()
	result["p99Us"] = latencies[len(latencies)*99/100].Microseconds()
	check(json.NewEncoder(os.Stdout).Encode(result))
}

func main() {
	if len(os.Args) < 3 {
		check(fmt.Errorf("usage: ycsb tikv|etcd fill|insert|run NAME=VALUE..."))
	}
	database, phase := os.Args[1], os.Args[2]
	props := properties.NewProperties()
	for _, pair := range os.Args[3:] {
		name, value, found := strings.Cut(pair, "=")
		if !found {
			check(fmt.Errorf("%q is not NAME=VALUE", pair))
		}
		_, _, err := props.Set(name, value)
		check(err)
	}
	measurement.InitMeasure(props)
	workload, err := ycsb.GetWorkloadCreator("core").Create(props)
	check(err)
	driver, err := ycsb.GetDBCreator(database).Create(props)
	check(err)
	db := client.DbWrapper{DB: driver}
	threads := make([]context.Context, props.GetInt(prop.ThreadCount, 1))
	for i := range threads {
		threads[i] = db.InitThread(workload.InitThread(context.Background(), i, len(threads)), i, len(threads))
	}
	seconds := props.GetFloat64("seconds", 1)
	switch phase {
	case "fill":
		var taken atomic.Int64
		inThreads(threads, func(ctx context.Context) {
			for taken.Add(fillBatch) <= props.GetInt64(prop.RecordCount, 0) {
				check(workload.DoBatchInsert(ctx, fillBatch, db))
			}
		})
	case "insert":
		measure(threads, seconds, func(ctx context.Context) error { return workload.DoInsert(ctx, db) })
	case "run":
		measure(threads, seconds, func(ctx context.Context) error { return workload.DoTransaction(ctx, db) })
	default:
		check(fmt.Errorf("%q is none of fill, insert and run", phase))
	}
	check(db.Close())
	check(workload.Close())
}
