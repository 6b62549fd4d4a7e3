import { SQS } from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";

const queueUrl = `${process.env.AWS_ENDPOINT_URL_SQS}/000000000000/jobs`;

async function handleMessage(message) {
  const response = await fetch(process.env.WITNESS + message.Body);
  if (!response.ok) throw new Error("the mail has failed");
  return message;
}

const names = process.argv.slice(2);
if (names.length === 0) Consumer.create({ queueUrl, handleMessage }).start();
for (const name of names) {
  const DelaySeconds = name === "delayed" ? 20 : 0;
  await new SQS().sendMessage({ QueueUrl: queueUrl, MessageBody: name, DelaySeconds });
}
