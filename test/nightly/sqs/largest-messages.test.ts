/** A real sidecar in a control group. Linux kills it if it takes more memory than its limit. */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { apiLimits } from "../../../sidecar/http/limits.ts";
import { eventually } from "../../support/eventually.ts";
import { canLimitMemory, limitMemory } from "../../support/memory-cgroup.ts";
import { reservePort } from "../../support/ports.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { sqsCapability, sqsDemand } from "../../component/sidecar/work/api/sqs/sqs-client.ts";
import { command, StandaloneNodes } from "../../support/standalone-nodes.ts";

/** The default limit of a pod's sidecar, without the share of its session table. */
const memoryLimitBytes = 512 * 1_048_576;
/** The other fields need the rest. */
const largestBytes = apiLimits.payloadBytes - 1_000;
const largestFormBytes = apiLimits.jsonBodyBytes - 1_000;

interface Request {
  readonly headers: Record<string, string>;
  readonly body: Buffer;
}

const protocols = {
  JSON: (action: string, fields: Record<string, string>): Request => ({
    headers: { "x-amz-target": `AmazonSQS.${action}` },
    body: Buffer.from(JSON.stringify(fields)),
  }),
  query: (Action: string, fields: Record<string, string>): Request => {
    const pairs = Object.entries({ Action, ...fields });
    const form = pairs.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&");
    return { headers: {}, body: Buffer.from(form) };
  },
};

/** @returns a client of the sidecar, which retries after the status 503 as an SDK does. */
async function startSidecar() {
  const before = limitMemory(memoryLimitBytes);
  const nodes = await StandaloneNodes.create(["shop"]);
  const sqsPort = await reservePort();
  const manifests = [sqsDemand("a", "a"), sqsCapability("a", "a", { visibilityTimeout: "1h" })];
  writeFileSync(nodes.path("tier.yaml"), manifests.map((it) => stringify(it)).join("---\n"));
  nodes.writeNode("shop", { roles: ["sidecar"], labels: { app: "shop" }, sqsPort });
  nodes.runtime = "sh";
  const program = [process.execPath, command, "run"];
  await nodes.start(["shop"], ["-c", `${before} && exec "$@"`, "sh", ...program]);
  const { child } = nodes.node("shop");
  return async ({ headers, body }: Request): Promise<string> => {
    const options = { method: "POST", body, headers: { authorization: "AWS4-any", ...headers } };
    const attempt = async () => {
      if (child.signalCode !== null) return { status: child.signalCode, text: "" };
      const response = await fetch(`http://127.0.0.1:${sqsPort}/a`, options);
      const text = await response.text();
      return response.status === 503 ? undefined : { status: response.status, text };
    };
    const { status, text } = await eventually(attempt, { timeoutMs: 300_000, intervalMs: 5_000 });
    expect(status, text.slice(0, 500)).toBe(200);
    return text;
  };
}

skipUnless(canLimitMemory(), "needs root and control groups")(
  "the largest messages fit the default memory limit",
  () => {
    // A "<" takes three bytes in a form, and five in XML.
    test.for([
      { sender: "JSON", receiver: "JSON", length: largestBytes },
      { sender: "query", receiver: "query", length: largestFormBytes / 3 },
      { sender: "JSON", receiver: "query", length: largestBytes },
    ] as const)(
      "from $sender to $receiver, with eight clients at once",
      { timeout: 600_000 },
      async ({ sender, receiver, length }) => {
        const call = await startSidecar();
        // One euro sign makes V8 store the whole body with two bytes for each character.
        const send = protocols[sender]("SendMessage", { MessageBody: `€${"<".repeat(length)}` });
        const receive = protocols[receiver]("ReceiveMessage", { WaitTimeSeconds: "20" });
        const work = async (): Promise<void> => {
          let text = "";
          for (let poll = 0; poll < 15 && text.length < length; poll++) text = await call(receive);
          const ReceiptHandle = /ReceiptHandle(?:":"|>)([^"<]+)/.exec(text)?.[1] ?? "";
          await call(protocols[receiver]("DeleteMessage", { ReceiptHandle }));
        };
        await Promise.all(Array.from({ length: 8 }, () => [call(send), work()]).flat());
      },
    );
  },
);
