package main

import (
	"context"
	"net/http"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	client := sqs.NewFromConfig(must(config.LoadDefaultConfig(ctx)))
	url := must(client.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: aws.String("jobs")})).QueueUrl
	for _, name := range os.Args[1:] {
		input := sqs.SendMessageInput{QueueUrl: url, MessageBody: &name}
		if name == "delayed" {
			input.DelaySeconds = 20
		}
		must(client.SendMessage(ctx, &input))
	}
	for len(os.Args) == 1 {
		for _, it := range must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: url})).Messages {
			response := must(http.Get(os.Getenv("WITNESS") + *it.Body))
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				must(client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: it.ReceiptHandle}))
			} else {
				must(client.ChangeMessageVisibility(ctx, &sqs.ChangeMessageVisibilityInput{QueueUrl: url, ReceiptHandle: it.ReceiptHandle}))
			}
		}
	}
}
