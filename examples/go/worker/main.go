// The worker counts the words of several texts at once. On SIGTERM it finishes the jobs that it
// has. If its stream breaks, it exits, and `spillway up` or Kubernetes starts it again.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "example.com/words/gen/spillway/app/v1"
)

func main() {
	if err := work(); err != nil {
		log.Fatal(err)
	}
}

func countWords(job *pb.Job) *pb.Settle {
	var text string
	if err := json.Unmarshal(job.Request, &text); err != nil || text == "" {
		reject := &pb.ApplicationError{Code: "NO_TEXT", Message: "Send a string that is not empty."}
		return &pb.Settle{Delivery: job.Delivery, Kind: &pb.Settle_Reject{Reject: reject}}
	}
	result, _ := json.Marshal(len(strings.Fields(text)))
	return &pb.Settle{Delivery: job.Delivery, Kind: &pb.Settle_Complete{Complete: result}}
}

func work() error {
	conn, err := grpc.NewClient("unix:"+os.Getenv("SPILLWAY_SOCKET"),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(16<<20)))
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := pb.NewWorkServiceClient(conn).Work(context.Background())
	if err != nil {
		return err
	}

	// grpc-go allows one sender at a time. If Send fails, Recv returns the reason.
	var sending sync.Mutex
	send := func(commands ...*pb.WorkCommand) {
		sending.Lock()
		defer sending.Unlock()
		_ = stream.Send(&pb.WorkRequest{Commands: commands})
	}
	credit := func(jobs uint32) *pb.WorkCommand {
		return &pb.WorkCommand{Kind: &pb.WorkCommand_Credit{Credit: jobs}}
	}

	open := &pb.OpenWorker{Capability: "words", Contract: &pb.Contract{Json: "count-words"}}
	send(&pb.WorkCommand{Kind: &pb.WorkCommand_Open{Open: open}})

	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	context.AfterFunc(stopping, func() {
		send(&pb.WorkCommand{Kind: &pb.WorkCommand_Drain{Drain: &pb.Drain{}}})
	})

	var running sync.WaitGroup
	for {
		response, err := stream.Recv()
		if err == io.EOF {
			log.Print("all results are stored")
			return nil
		} else if err != nil {
			return err
		}
		// Work that takes long should also stop at a `cancellation`.
		for _, event := range response.Events {
			switch kind := event.Kind.(type) {
			case *pb.WorkEvent_Opened:
				send(credit(kind.Opened.Concurrency))
			case *pb.WorkEvent_Job:
				running.Go(func() {
					settle := &pb.WorkCommand_Settle{Settle: countWords(kind.Job)}
					send(&pb.WorkCommand{Kind: settle}, credit(1))
				})
			case *pb.WorkEvent_Refused:
				log.Printf("job %s: %s", kind.Refused.Id, kind.Refused.Refusal.Message)
			case *pb.WorkEvent_Suspended:
				log.Print(kind.Suspended.Message)
			case *pb.WorkEvent_Drained:
				running.Wait()
				sending.Lock()
				_ = stream.CloseSend()
				sending.Unlock()
			}
		}
	}
}
