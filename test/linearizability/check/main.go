// Checks histories of sessions with Porcupine. Standard input has one history on each line, as
// history.ts describes it. Standard output gets one word for each: Ok, Illegal, or Unknown if the
// search took too long.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// JSON's null leaves a string empty, which stands for "no session".
type operation struct {
	Kind      string
	Key       string
	Value     string
	Expected  string
	Succeeded bool
	TtlMs     float64
	StartMs   float64
	EndMs     *float64
}

// A register with compare-and-set for each key.
var model = porcupine.Model{
	Partition: byKey,
	Init:      func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		call := input.(operation)
		switch call.Kind {
		case "get":
			return state == call.Value, state
		case "put":
			return true, call.Value
		case "delete":
			return true, ""
		default:
			matches := state == call.Expected
			if matches {
				state = call.Value
			}
			return call.EndMs == nil || matches == call.Succeeded, state
		}
	},
}

func byKey(history []porcupine.Operation) (parts [][]porcupine.Operation) {
	groups := map[string][]porcupine.Operation{}
	for _, call := range history {
		key := call.Input.(operation).Key
		groups[key] = append(groups[key], call)
	}
	for _, group := range groups {
		parts = append(parts, group)
	}
	return parts
}

func main() {
	modeled := map[string]bool{"get": true, "put": true, "delete": true, "cas": true}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var calls []operation
		if err := input.Decode(&calls); err != nil {
			log.Fatal(err)
		}
		var history []porcupine.Operation
		for _, call := range calls {
			if !modeled[call.Kind] || call.TtlMs != 0 {
				log.Fatalf("the model has no expiry and no tags: %+v", call)
			}
			// A call with an unknown outcome that never took effect fits in after all others.
			endNs := int64(math.MaxInt64)
			if call.EndMs != nil {
				endNs = int64(*call.EndMs * 1e6)
			}
			startNs := int64(call.StartMs * 1e6)
			history = append(history, porcupine.Operation{Input: call, Call: startNs, Return: endNs})
		}
		fmt.Println(porcupine.CheckOperationsTimeout(model, history, time.Minute))
	}
}
