// The producer adds three texts in one batch, and prints the outcome of each.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "example.com/words/gen/spillway/app/v1"
)

func main() {
	if err := produce([]string{"to be or not to be", "that is the question", ""}); err != nil {
		log.Fatal(err)
	}
}

func produce(texts []string) error {
	conn, err := grpc.NewClient("unix:"+os.Getenv("SPILLWAY_SOCKET"),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(16<<20)))
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := pb.NewWorkServiceClient(conn).Produce(context.Background())
	if err != nil {
		return err
	}

	open := &pb.OpenProducer{Demand: "words", Contract: &pb.Contract{Json: "count-words"}}
	commands := []*pb.ProduceCommand{{Kind: &pb.ProduceCommand_Open{Open: open}}}
	// A producer with many jobs must keep its pending adds within the window of `opened`.
	for i, text := range texts {
		request, _ := json.Marshal(text)
		add := &pb.Add{Number: uint64(i + 1), Request: request}
		commands = append(commands, &pb.ProduceCommand{Kind: &pb.ProduceCommand_Add{Add: add}})
	}
	// Send returns io.EOF if the sidecar has ended the stream. Recv then returns the reason.
	if err := stream.Send(&pb.ProduceRequest{Commands: commands}); err != nil && err != io.EOF {
		return err
	}
	// The sidecar ends a half-closed stream after the last outcome.
	if err := stream.CloseSend(); err != nil {
		return err
	}

	for {
		response, err := stream.Recv()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		for _, event := range response.Events {
			if refused := event.GetRefused(); refused != nil {
				fmt.Printf("%q: refused, %s\n", texts[refused.Number-1], refused.Refusal.Message)
			} else if outcome := event.GetOutcome(); outcome != nil {
				fmt.Printf("%q: %s\n", texts[outcome.Number-1], describe(outcome))
			}
		}
	}
}

func describe(outcome *pb.Outcome) string {
	switch kind := outcome.Kind.(type) {
	case *pb.Outcome_Result:
		return string(kind.Result) + " words"
	case *pb.Outcome_Error:
		return "failed with " + kind.Error.Code
	default:
		return "ended with " + outcome.GetSystem().GetCode()
	}
}
