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
	IsTagged  bool
	Renews    bool
	TtlMs     float64
	StartMs   float64
	EndMs     *float64
}

// What a key knows of its one tag.
const (
	untagged = iota
	current
	retained
	barred
	revoked
)

type session struct {
	value string
	tag   int
}

// A register with compare-and-set for each key, and the rules of a tag that is revoked.
var model = porcupine.Model{
	Partition: byKey,
	Init:      func() any { return session{} },
	Step: func(before, input, _ any) (bool, any) {
		state, call := before.(session), input.(operation)
		succeeds := true
		switch call.Kind {
		case "get":
			return state.value == call.Value, state
		case "put":
			return true, session{value: call.Value}
		case "delete":
			return true, session{}
		case "bar":
			if state.tag == current {
				state = session{tag: revoked}
			} else if state.tag == retained {
				state.tag = barred
			}
			return true, state
		case "save":
			succeeds = state.tag != revoked && !(call.IsTagged && state.tag == barred)
			if succeeds {
				state = session{call.Value, tagAfterSave(state.tag, call)}
			}
		case "cas":
			succeeds = state.value == call.Expected
			if succeeds {
				state.value = call.Value
			}
		}
		return call.EndMs == nil || succeeds == call.Succeeded, state
	},
}

func tagAfterSave(tag int, call operation) int {
	switch {
	case call.IsTagged:
		return current
	case call.Renews:
		return untagged
	case tag == current:
		return retained
	}
	return tag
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
	modeled := map[string]bool{"get": true, "put": true, "delete": true, "cas": true, "save": true, "bar": true}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var calls []operation
		if err := input.Decode(&calls); err != nil {
			log.Fatal(err)
		}
		var history []porcupine.Operation
		for _, call := range calls {
			if !modeled[call.Kind] || call.TtlMs != 0 {
				log.Fatalf("the model has no expiry, and no tags on deleted keys: %+v", call)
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
