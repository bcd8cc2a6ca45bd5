package main

import (
	"encoding/json"
	"io"
	"math"

	"github.com/anishathalye/porcupine"
)

// checkRecorded judges a history that another program has recorded, as a JSON array. Its operations
// form one group, and an open one has no return.
func checkRecorded(input io.Reader) error {
	var records []struct {
		Reads, Writes values
		Call          int64
		Return        *int64
	}
	if err := json.NewDecoder(input).Decode(&records); err != nil {
		return err
	}
	all := &history{}
	for _, record := range records {
		end := int64(math.MaxInt64)
		if record.Return != nil {
			end = *record.Return
		}
		op := operation{group: "the keys", reads: record.Reads, writes: record.Writes, open: record.Return == nil}
		all.operations = append(all.operations, porcupine.Operation{Input: op, Call: record.Call, Return: end})
	}
	return all.check()
}
