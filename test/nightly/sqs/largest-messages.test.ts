/** A real sidecar in a control group. Linux kills it if it takes more memory than its limit. */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { apiLimits } from "../../../sidecar/http/limits.ts";
import { eventually } from "../../support/eventually.ts";
import { canLimitMemory, limitMemory } from "../../support/memory-cgroup.ts";
import { reservePort } from "../../support/ports.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { sqsCapability, sqsDemand } from "../../support/sqs-client.ts";
import { command, StandaloneNodes } from "../../support/standalone-nodes.ts";

/** The default limit of a pod's sidecar, without the share of its session table. */
const memoryLimitBytes = 512 * 1_048_576;
/** The envelope needs the rest. */
const largestBytes = apiLimits.payloadBytes - 1_000;
const clientCount = 8;

const protocols = {
  JSON: (action: string, fields: object) => ({
    headers: { "x-amz-target": `AmazonSQS.${action}` },
    body: Buffer.from(JSON.stringify(fields)),
  }),
  query: (Action: string, fields: object) => {
    const pairs = Object.entries({ Action, ...fields }).map((it) => it.join("="));
    return { headers: {}, body: Buffer.from(pairs.join("&")) };
  },
};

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
  return { url: `http://127.0.0.1:${sqsPort}/a`, child: nodes.node("shop").child };
}

skipUnless(canLimitMemory(), "needs root and control groups")(
  "the largest messages of several clients fit the default memory limit",
  () => {
    // One euro sign makes V8 store the whole body with two bytes for each character, and XML needs
    // five bytes for each "<".
    test.for([
      ["JSON", "a"],
      ["query", "<"],
    ] as const)("in the %s protocol", { timeout: 600_000 }, async ([protocol, letter]) => {
      const { url, child } = await startSidecar();
      /** It repeats a call that is refused with 503, as an SDK does. */
      const call = async ({ headers, body }: ReturnType<typeof encode>): Promise<string> => {
        const signed = { authorization: "AWS4-any", ...headers };
        const attempt = async () => {
          if (child.signalCode !== null) return { status: child.signalCode, text: "" };
          const response = await fetch(url, { method: "POST", headers: signed, body });
          const text = await response.text();
          return response.status === 503 ? undefined : { status: response.status, text };
        };
        const { status, text } = await eventually(attempt, { timeoutMs: 300_000, intervalMs: 500 });
        expect(status, text.slice(0, 500)).toBe(200);
        return text;
      };
      const encode = protocols[protocol];
      const send = encode("SendMessage", { MessageBody: `€${letter.repeat(largestBytes)}` });
      const receive = encode("ReceiveMessage", { WaitTimeSeconds: 20 });
      const work = async (): Promise<void> => {
        let text = "";
        for (let poll = 0; poll < 15 && text.length < largestBytes; poll++) {
          text = await call(receive);
        }
        const ReceiptHandle = /ReceiptHandle(?:":"|>)([^"<]+)/.exec(text)?.[1];
        await call(encode("DeleteMessage", { ReceiptHandle }));
      };
      for (let round = 0; round < 2; round++) {
        await Promise.all(Array.from({ length: clientCount }, () => [call(send), work()]).flat());
      }
    });
  },
);
