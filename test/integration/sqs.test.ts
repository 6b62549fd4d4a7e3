/** AWS's SDK calls real sidecars. The rules of the listener are in test/component. */
import { randomUUID } from "node:crypto";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Message, SQS } from "@aws-sdk/client-sqs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../support/postgres-server.ts";
import { repository } from "../support/running-folder.ts";
import { isRoot, skipUnless } from "../support/skip-unless.ts";
import { socketCall } from "../support/socket-client.ts";
import {
  queueUrl,
  sqsCapability,
  sqsClient,
  sqsDemand,
} from "../component/sidecar/work/api/sqs/sqs-client.ts";
import { command, StandaloneNodes } from "../support/standalone-nodes.ts";
import { factsOf, prepareUp, type UpFolders } from "./up/up-folder.ts";
import { spillway, UpProcess } from "../support/up-process.ts";

const url = queueUrl("Orders.fifo");
const hidden = { visibilityTimeout: "1h" };
const documents = (...all: object[]) => all.map((it) => stringify(it)).join("---\n");

function send(sqs: SQS, MessageBody: string) {
  const ids = { MessageGroupId: MessageBody, MessageDeduplicationId: MessageBody };
  return sqs.sendMessage({ ...url, MessageBody, ...ids });
}

/** It polls without a wait, as Laravel does. */
function receive(sqs: SQS): Promise<Message> {
  return eventually(async () => {
    const response = await sqs.receiveMessage({ ...url, MessageSystemAttributeNames: ["All"] });
    return response.Messages?.[0];
  });
}

describe("under spillway up", () => {
  const cleanups: (() => Promise<void>)[] = [];
  const atEnd = (end: () => Promise<void>) => void cleanups.unshift(end);
  let up: UpProcess;
  let folders: UpFolders;
  const envOf = (name: string) => factsOf(folders.folder, name).env;
  const portOf = (name: string) => Number(envOf(name)["BROKER"]?.split(":")[1]);
  const status = () =>
    JSON.parse(spillway(["status", folders.folder, "--json"], up.runtimeFolder).stdout);
  const shops = ["shop-0", "shop-1"];

  beforeAll(async () => {
    const app = (name: string, replicas: number) => {
      const env = { BROKER: "localhost:$(SPILLWAY_SQS_PORT)" };
      return { name, labels: { app: name }, command: ["node", "program.mjs"], replicas, env };
    };
    const demand = sqsDemand("orders", "Orders.fifo");
    const capability = sqsCapability("orders", "Orders.fifo", hidden);
    folders = prepareUp({ demand, capability, apps: [app("shop", 2), app("other", 1)] }, atEnd);
    const sidecar = [process.execPath, join(repository, "dist/sidecar/main.js")];
    up = new UpProcess({ ...folders, sidecar, atEnd });
    await up.ready();
    await eventually(() => [...shops, "other-0"].map(envOf));
  });

  afterAll(async () => {
    for (const cleanup of cleanups) await cleanup();
  });

  test("each selected replica has its own port, and nothing else is set", () => {
    expect(portOf("shop-1")).toBeGreaterThan(portOf("shop-0"));
    expect(envOf("other-0")).not.toHaveProperty("SPILLWAY_SQS_PORT");
    expect(envOf("shop-0")).not.toHaveProperty("AWS_ENDPOINT_URL_SQS");
  });

  test("status names an unknown queue", async () => {
    await expect(sqsClient(portOf("shop-0")).createQueue({ QueueName: "typo" })).rejects.toThrow();
    const { problems, problemCodes } = status();
    expect(problems[problemCodes.indexOf("SQS_REFUSED")]).toMatch(/SQS requests of shop-0.*typo/);
  });

  skipUnless(isRoot(), "needs root")("another user", () => {
    test("is refused", async () => {
      const request = ["-sH", "Authorization: AWS4-any", "-d", "Action=ListQueues"];
      const curl = (uid: number) =>
        promisify(execFile)("curl", [...request, `127.0.0.1:${portOf("shop-0")}`], {
          uid,
          env: {},
        });
      expect((await curl(0)).stdout).toContain("Orders.fifo");
      await expect(curl(65_534)).rejects.toMatchObject({ stdout: "" });
    });
  });

  test("a receipt handle survives a failover, and the port a restart of its sidecar", async () => {
    const { primary, backup } = await eventually(() => {
      const { replication } = status().demands[0];
      return replication.backup ? replication : undefined;
    });
    const worker = sqsClient(portOf(backup));
    await send(worker, "a");
    const { ReceiptHandle } = await receive(worker);
    process.kill(up.sidecarPidOf(primary), "SIGKILL");
    await worker.deleteMessage({ ...url, ReceiptHandle });
    await eventually(() => send(sqsClient(portOf(primary)), "b"));
    await eventually(
      () => expect(status().demands[0].counts).toMatchObject({ done: 1, ready: 1 }) ?? true,
    );
  });

  test("the end of the grace period keeps the delay of a retry", async () => {
    const sqs = sqsClient(portOf("shop-0"));
    await sqs.purgeQueue(url);
    await send(sqs, "retry");
    const { ReceiptHandle } = await receive(sqs);
    await sqs.changeMessageVisibility({ ...url, ReceiptHandle, VisibilityTimeout: 3_600 });
    const [{ sidecar }] = status().programs;
    await socketCall(sidecar.opsSocketPath, { method: "POST", path: "/v1/drain" });
    await eventually(
      () => expect(status().demands[0].counts).toMatchObject({ delayed: 1, ready: 0 }) ?? true,
    );
  });

  test("a program cannot get two Demands of one queue, or its first one while it runs", async () => {
    const write = (it: object) => writeFileSync(join(folders.folder, "more.yaml"), stringify(it));
    write(sqsDemand("second", "Orders.fifo"));
    await eventually(() => /more.yaml.*spec.contract.sqs/.test(up.stdout + up.stderr));
    write(sqsDemand("second", "b", { selector: { matchLabels: { app: "other" } } }));
    await eventually(() => /other .*sqs.*Restart/.test(up.stdout + up.stderr));
  });
});

describe("under spillway run", () => {
  async function prepareNode(demandSpec: object = {}, fields: object = {}) {
    const nodes = await StandaloneNodes.create(["shop"]);
    const sqsPort = await reservePort();
    const demand = sqsDemand("orders", "Orders.fifo", demandSpec);
    const capability = sqsCapability("orders", "Orders.fifo", hidden);
    writeFileSync(nodes.path("tier.yaml"), documents(demand, capability));
    nodes.writeNode("shop", { roles: ["sidecar"], labels: { app: "shop" }, sqsPort, ...fields });
    return { nodes, sqsPort, sqs: sqsClient(sqsPort) };
  }

  test("a node does not start while another program has its port", async () => {
    const { nodes, sqsPort } = await prepareNode();
    await using other = createServer().listen(sqsPort, "127.0.0.1");
    await once(other, "listening");
    const { code, output } = await nodes.cli("run shop.yaml");
    expect(output).toContain(`SQS port ${sqsPort}`);
    expect(code).not.toBe(0);
  });

  test("the listener's code is loaded only with the first sqs contract", async () => {
    const { nodes, sqs } = await prepareNode();
    const manifests = readFileSync(nodes.path("tier.yaml"));
    writeFileSync(
      nodes.path("tier.yaml"),
      documents(sqsDemand("a", "", { contract: { json: "a" } })),
    );
    const hook = `require("node:module").registerHooks({ load(url, context, next) {
      const loaded = next(url, context);
      if (String(loaded.source).includes("x-amzn-query-error")) console.log("loaded SQS");
      return loaded;
    } });`;
    writeFileSync(nodes.path("hook.cjs"), hook);
    await nodes.start(["shop"], ["--require", "./hook.cjs", command, "run"]);
    const { child, output } = nodes.node("shop");
    expect(output()).not.toContain("loaded SQS");
    writeFileSync(nodes.path("tier.yaml"), manifests);
    child.kill("SIGHUP");
    await eventually(() => send(sqs, "a"));
    expect(output()).toContain("loaded SQS");
  });

  skipUnless(hasPostgres(), needsPostgres)("on PostgreSQL", () => {
    async function startOnPostgres() {
      const server = await PostgresServer.start();
      onTestFinished(() => server.remove());
      const database = await server.createDatabase();
      const postgres = { uriFile: server.writeFile("uri", server.uriOf(database)) };
      const { nodes, sqs } = await prepareNode({ store: "Postgres" }, { postgres });
      await nodes.start(["shop"]);
      expect(nodes.node("shop").output()).not.toContain("store: Postgres");
      return { server, database, nodes, sqs };
    }

    test("SIGTERM keeps the delay of a retry, and costs other messages no attempt", async () => {
      const { nodes, sqs } = await startOnPostgres();
      await send(sqs, "retry");
      const { ReceiptHandle } = await receive(sqs);
      await sqs.changeMessageVisibility({ ...url, ReceiptHandle, VisibilityTimeout: 3_600 });
      await send(sqs, "prefetched");
      await receive(sqs);
      expect(await nodes.stop(["shop"], "SIGTERM")).toEqual([0]);
      await nodes.start(["shop"]);
      const first = { Body: "prefetched", Attributes: { ApproximateReceiveCount: "1" } };
      expect(await receive(sqs)).toMatchObject(first);
      const { Attributes } = await sqs.getQueueAttributes({ ...url, AttributeNames: ["All"] });
      expect(Attributes?.ApproximateNumberOfMessagesDelayed).toBe("1");
      expect(nodes.node("shop").output()).not.toMatch(/AWS4|prefetched/);
    });

    test("a batch keeps its order and is added once, and SQL adds too", async () => {
      const { server, database, sqs } = await startOnPostgres();
      const Entries = [..."0123456789"].map((Id) => ({
        Id,
        MessageBody: Id,
        MessageGroupId: "g",
        MessageDeduplicationId: randomUUID(),
      }));
      const first = await sqs.sendMessageBatch({ ...url, Entries });
      const second = await sqs.sendMessageBatch({ ...url, Entries });
      expect(second.Successful).toHaveLength(10);
      // The ids differ only if the window of five minutes has just ended.
      const sent = [first, second].flatMap((it) => it.Successful ?? []);
      for (const id of new Set(sent.map((it) => it.MessageId))) {
        const { MessageId, ReceiptHandle } = await receive(sqs);
        expect(MessageId).toBe(id);
        await sqs.deleteMessage({ ...url, ReceiptHandle });
      }
      await server.run(database, `select spillway.add('orders', '{"to": "ann"}')`);
      expect((await receive(sqs)).Body).toBe('{"to": "ann"}');
    });

    test("a worker's sends are limited by no reserve", async () => {
      const { server, database, sqs } = await startOnPostgres();
      await send(sqs, "first");
      await receive(sqs);
      await server.run(
        database,
        "select spillway.add('orders', '1') from generate_series(1, 5000)",
      );
      await send(sqs, "next");
      await send(sqs, JSON.stringify({ headers: { task: "mail", retries: 1 } }));
      expect((await server.poolOf(database).query("select from spillway.jobs")).rowCount).toBe(
        5_003,
      );
    });

    test("while the database is down, a send gets 503 and a receive gets nothing", async () => {
      const { server, sqs } = await startOnPostgres();
      await send(sqs, "before");
      await server.crash();
      const polls = [0, 10].map((WaitTimeSeconds) =>
        sqs.receiveMessage({ ...url, WaitTimeSeconds }),
      );
      const unavailable = { $metadata: { httpStatusCode: 503 } };
      await expect(send(sqs, "during")).rejects.toMatchObject(unavailable);
      for (const { Messages } of await Promise.all(polls)) expect(Messages).toBeUndefined();
      await server.resume();
      expect((await receive(sqs)).Body).toBe("before");
    });
  });
});
