// Runs one phase of a YCSB workload with go-ycsb's TiKV or etcd driver:
//
//	ycsb tikv|etcd load|run NAME=VALUE...
//
// go-ycsb's own program imports the drivers of twenty databases; this one imports two.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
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

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: ycsb tikv|etcd load|run NAME=VALUE...")
		os.Exit(2)
	}
	database, phase := os.Args[1], os.Args[2]
	props := properties.NewProperties()
	set := func(name, value string) {
		_, _, err := props.Set(name, value)
		check(err)
	}
	set(prop.TableName, prop.TableNameDefault)
	set(prop.Command, phase)
	set(prop.DoTransactions, fmt.Sprint(phase == "run"))
	set(prop.LogInterval, "86400")
	for _, pair := range os.Args[3:] {
		name, value, found := strings.Cut(pair, "=")
		if !found {
			check(fmt.Errorf("%q is not NAME=VALUE", pair))
		}
		set(name, value)
	}
	measurement.InitMeasure(props)
	workload, err := ycsb.GetWorkloadCreator("core").Create(props)
	check(err)
	db, err := ycsb.GetDBCreator(database).Create(props)
	check(err)
	start, used := time.Now(), processorSeconds()
	client.NewClient(props, workload, client.DbWrapper{DB: db}).Run(context.Background())
	fmt.Printf("seconds %f\n", time.Since(start).Seconds())
	fmt.Printf("processor %f\n", processorSeconds()-used)
	measurement.Output()
	check(db.Close())
	check(workload.Close())
}
