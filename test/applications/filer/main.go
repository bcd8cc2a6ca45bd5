// Creates, renames and deletes files in SeaweedFS's TiKV filer store until its input closes, then checks
// what is stored.
//
//	filer PD
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/seaweedfs/seaweedfs/weed/filer"
	"github.com/seaweedfs/seaweedfs/weed/filer/tikv"
	"github.com/seaweedfs/seaweedfs/weed/util"
)

// Where a file can be. The two folders lie in different regions.
const (
	nowhere = ""
	inbox   = "/inbox"
	archive = "/archive"
)

const (
	workers = 4
	page    = 50
	pause   = 50 * time.Millisecond
)

var background = context.Background()

// places has, for each file, where its last acknowledged change left it, and where a failed one would have.
type places map[string][]string

func open(pd string, onePhase bool) filer.FilerStore {
	config := util.GetViper()
	config.SetDefault("tikv.pdaddrs", pd)
	config.SetDefault("tikv.enable_1pc", onePhase)
	config.SetDefault("tikv.batchdelete_count", page)
	store := &tikv.TikvStore{}
	if err := store.Initialize(config, "tikv."); err != nil {
		panic(err)
	}
	return store
}

// contentOf is too long for a write record, so a file has a value of its own in the store.
func contentOf(name string) []byte {
	return bytes.Repeat([]byte(name), 100)
}

func rename(store filer.FilerStore, name string) error {
	ctx, err := store.BeginTransaction(background)
	if err != nil {
		return err
	}
	from := util.NewFullPath(inbox, name)
	entry, err := store.FindEntry(ctx, from)
	if err == nil {
		entry.FullPath = util.NewFullPath(archive, name)
		err = errors.Join(store.InsertEntry(ctx, entry), store.DeleteEntry(ctx, from))
	}
	if err != nil {
		return errors.Join(err, store.RollbackTransaction(ctx))
	}
	return store.CommitTransaction(ctx)
}

// live takes a file through its first steps, and returns where it may be afterwards.
func live(store filer.FilerStore, name string, steps int) []string {
	entry := &filer.Entry{FullPath: util.NewFullPath(inbox, name), Content: contentOf(name)}
	life := []struct {
		to   string
		move func() error
	}{
		{inbox, func() error { return store.InsertEntry(background, entry) }},
		{archive, func() error { return rename(store, name) }},
		{nowhere, func() error { return store.DeleteEntry(background, util.NewFullPath(archive, name)) }},
	}
	at := nowhere
	for _, step := range life[:steps] {
		if err := step.move(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			time.Sleep(pause)
			return []string{at, step.to}
		}
		if at = step.to; at == archive {
			fmt.Println("ROUND")
		}
	}
	return []string{at}
}

func work(stores []filer.FilerStore) places {
	var (
		allowed = places{}
		mutex   sync.Mutex
		closed  atomic.Bool
		group   sync.WaitGroup
	)
	for worker := range workers {
		group.Go(func() {
			for i := 0; !closed.Load(); i++ {
				name := fmt.Sprintf("%d-%06d", worker, i)
				where := live(stores[worker%len(stores)], name, 1+i%3)
				mutex.Lock()
				allowed[name] = where
				mutex.Unlock()
			}
		})
	}
	io.Copy(io.Discard, os.Stdin)
	closed.Store(true)
	group.Wait()
	return allowed
}

// check lists both folders in pages, at one timestamp, and compares them with what is allowed.
func check(store filer.FilerStore, allowed places) error {
	ctx, err := store.BeginTransaction(background)
	if err != nil {
		return err
	}
	defer store.RollbackTransaction(ctx)
	found := map[string]string{}
	for _, folder := range []string{inbox, archive} {
		note := func(entry *filer.Entry) (bool, error) {
			name := entry.Name()
			if found[name] != nowhere || allowed[name] == nil || !bytes.Equal(entry.Content, contentOf(name)) {
				return false, fmt.Errorf("%s is doubled, unknown or damaged", entry.FullPath)
			}
			found[name] = folder
			return true, nil
		}
		for last, more := "", true; more; more = last != "" {
			if last, err = store.ListDirectoryEntries(ctx, util.FullPath(folder), last, false, page, note); err != nil {
				return err
			}
		}
	}
	for name, where := range allowed {
		if !slices.Contains(where, found[name]) {
			return fmt.Errorf("%s is in %q, not in one of %q", name, found[name], where)
		}
	}
	return nil
}

func removeArchive(store filer.FilerStore, allowed places) error {
	if err := store.DeleteFolderChildren(background, archive); err != nil {
		return err
	}
	for _, where := range allowed {
		if i := slices.Index(where, archive); i >= 0 {
			where[i] = nowhere
		}
	}
	return check(store, allowed)
}

func report(name string, err error) {
	if err != nil {
		fmt.Printf("FAIL %s: %v\n", name, err)
	} else {
		fmt.Println("PASS", name)
	}
}

func main() {
	stores := []filer.FilerStore{open(os.Args[1], false), open(os.Args[1], true)}
	allowed := work(stores)
	report("files", check(stores[0], allowed))
	report("removal of a folder", removeArchive(stores[0], allowed))
}
