// Makes the calls of bench/failover with client-go's default settings. Its arguments are the addresses of PD.
//
// Each line of input, "read KEY" or "write KEY", begins a call at once. When the call ends, the program
// prints "END KEY", followed by the error if there is one.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/txnkv"
)

func call(client *txnkv.Client, kind string, key []byte) error {
	txn, err := client.Begin()
	if err != nil {
		return err
	}
	if kind == "write" {
		err = txn.Set(key, []byte("1"))
	} else {
		_, err = txn.Get(context.Background(), key)
	}
	if err != nil && !tikverr.IsErrNotFound(err) {
		return err
	}
	return txn.Commit(context.Background())
}

func main() {
	client, err := txnkv.NewClient(os.Args[1:])
	if err != nil {
		fmt.Println("FAIL connect:", err)
		os.Exit(1)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		kind, key, _ := strings.Cut(lines.Text(), " ")
		go func() {
			if err := call(client, kind, []byte(key)); err != nil {
				fmt.Printf("END %s %q\n", key, err.Error())
			} else {
				fmt.Println("END", key)
			}
		}()
	}
}
