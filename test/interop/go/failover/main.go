// One client of client-go writes, prints WAIT while the leader of PD is killed, and reads and writes again.
// Its argument is the address of one PD.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/tikv/client-go/v2/txnkv"
)

// write commits a key; with `earlier`, that key must be there.
func write(client *txnkv.Client, key, earlier string) error {
	txn, err := client.Begin()
	if err != nil {
		return err
	}
	if earlier != "" {
		if _, err := txn.Get(context.Background(), []byte(earlier)); err != nil {
			return err
		}
	}
	if err := txn.Set([]byte(key), []byte("v")); err != nil {
		return err
	}
	return txn.Commit(context.Background())
}

func check(client *txnkv.Client, name, earlier string) {
	end := time.Now().Add(2 * time.Minute)
	for err := write(client, name, earlier); err != nil; err = write(client, name, earlier) {
		if time.Now().After(end) {
			fmt.Printf("FAIL %s: %v\n", name, err)
			os.Exit(1)
		}
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Println("PASS", name)
}

func main() {
	client, err := txnkv.NewClient(os.Args[1:])
	if err != nil {
		fmt.Println("FAIL connect:", err)
		os.Exit(1)
	}
	check(client, "before", "")
	fmt.Println("WAIT")
	bufio.NewScanner(os.Stdin).Scan()
	check(client, "after", "before")
}
