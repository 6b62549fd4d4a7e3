import { SQS } from "@aws-sdk/client-sqs";

/** AWS's SDK for a port on loopback. It does not retry, so that a test sees each error. */
export function sqsClient(port: number): SQS {
  return new SQS({
    endpoint: `http://127.0.0.1:${port}`,
    region: "us-east-1",
    credentials: { accessKeyId: "any", secretAccessKey: "any" },
    maxAttempts: 1,
  });
}

/** Only the last part of a queue's URL counts. */
export function queueUrl(name: string): { readonly QueueUrl: string } {
  return { QueueUrl: `http://127.0.0.1/123/${name}` };
}

export function sqsDemand(name: string, sqs: string, spec: object = {}) {
  return manifest("Demand", name, { store: "Memory", contract: { sqs }, ...spec });
}

export function sqsCapability(name: string, sqs: string, spec: object = {}) {
  return manifest("Capability", name, { contract: { sqs }, visibilityTimeout: "30s", ...spec });
}

function manifest<Kind>(kind: Kind, name: string, spec: object) {
  const selector = { matchLabels: { app: "shop" } };
  const apiVersion = "spillway.dev/v1alpha1";
  return { apiVersion, kind, metadata: { name }, spec: { selector, ...spec } };
}
