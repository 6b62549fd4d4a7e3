/**
 * Real job frameworks run with the lines of docs/jobs/keep-your-framework.md. Each application
 * sends the jobs that its arguments name. A job calls the test's server, which decides how it ends.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { sidecarPids } from "../../bench/sidecars.ts";
import { installApp } from "../../frameworks/install.ts";
import {
  type MoreManifests,
  pythonApp,
  snippetsOf,
  startSqsSidecars,
  variablesOf,
} from "../../frameworks/sqs-page.ts";
import { eventually } from "../../support/eventually.ts";
import { socketCall } from "../../support/socket-client.ts";

interface Framework {
  /** The heading of its section. */
  readonly name: string;
  readonly app: string;
  readonly install?: string;
  readonly send: string;
  /** @default `send` without arguments */
  readonly work?: string;
  /** The file that has the last snippet of its section. */
  readonly file?: string;
  readonly hasOwnVariables?: true;
  readonly queue?: string;
  readonly kind?: string;
}

const frameworks: readonly Framework[] = [
  {
    name: "Celery",
    ...pythonApp,
    send: ".venv/bin/python shop_celery.py",
    work: ".venv/bin/celery -A shop_celery worker --concurrency 2",
    file: "settings.py",
    hasOwnVariables: true,
    queue: "celery",
    kind: "shop_celery.mail",
  },
  {
    name: "Dramatiq",
    ...pythonApp,
    send: ".venv/bin/python shop_dramatiq.py",
    work: ".venv/bin/dramatiq shop_dramatiq --processes 1",
    file: "shop_dramatiq.py",
    kind: "mail",
  },
  {
    name: "sqs-consumer",
    app: "sqs-node",
    install: "npm ci --ignore-scripts --no-audit --no-fund",
    send: "node shop.mjs",
    file: "shop.mjs",
  },
  {
    name: "Spring Cloud AWS",
    app: "sqs-spring",
    install:
      "mvn --batch-mode --quiet dependency:copy-dependencies -DoutputDirectory=jars && " +
      "javac --release 25 -parameters -cp 'jars/*' -d classes shop.java",
    send: "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp 'classes:jars/*' shop.Shop",
    file: "application.properties",
  },
  { name: "Go", app: "sqs-go", install: "go build -buildvcs=false -o shop .", send: "./shop" },
  { name: "Symfony Messenger", app: "sqs-symfony", send: "php shop.php", hasOwnVariables: true },
];

/** A Java program may need minutes to start on a busy machine. */
const patiently = { timeoutMs: 240_000, intervalMs: 500 };

/** The first run of `failing` fails, and that of `killed` never ends. */
async function startWitness() {
  const runs: Record<string, number> = {};
  const server = createServer(({ url = "" }, response) => {
    const name = url.slice(1);
    const isFirst = runs[name] === undefined;
    runs[name] = (runs[name] ?? 0) + 1;
    if (name === "killed" && isFirst) return;
    response.writeHead(name === "failing" && isFirst ? 500 : 200).end(String(runs[name]));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { runs, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
}

/** Forwards all requests to a port, except the first receives. @returns its own port. */
async function startFailingProxy(port: number, failures: number): Promise<number> {
  let failuresLeft = failures;
  const server = createServer((incoming, response) => {
    const { method, url: path, headers } = incoming;
    const fail = () => void response.destroy();
    if (headers["x-amz-target"] === "AmazonSQS.ReceiveMessage" && failuresLeft-- > 0) return fail();
    const forwarded = request({ host: "127.0.0.1", port, method, path, headers }, (it) => {
      it.pipe(response.writeHead(it.statusCode ?? 502, it.headers));
    });
    incoming.pipe(forwarded.on("error", fail));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** @returns a function that kills the worker and its children. */
function startWorker(command: string, options: object): () => void {
  const child = spawn("sh", ["-c", command], { ...options, detached: true });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (it) => (output += it));
  const kill = (): void => {
    if ((child.exitCode ?? child.signalCode) === null) process.kill(-Number(child.pid), "SIGKILL");
  };
  onTestFailed(() => void process.stderr.write(output.slice(-4_000)));
  onTestFinished(kill);
  return kill;
}

interface ListedJob {
  readonly id: string;
  readonly state: string;
  readonly kind?: string;
  readonly createdAt: string;
}

/** Installs the application of a section, and starts its sidecars and the witness. */
async function startShop(name: string, more: MoreManifests = {}) {
  const framework = frameworks.find((it) => it.name === name) ?? expect.fail(name);
  const { file, send, work = send, queue = "jobs", hasOwnVariables } = framework;
  const cwd = await installApp(framework);
  if (file) expect(readFileSync(join(cwd, file), "utf8")).toContain(snippetsOf(name).at(-1));
  // It is shorter than the delay, so a delayed job that waited in its worker would run twice.
  const sidecars = await startSqsSidecars(queue, { visibilityTimeout: "15s" }, more);
  onTestFinished(() => sidecars.close());
  const { runs, url } = await startWitness();
  const optionsAt = (port: number) => {
    const variables = variablesOf(hasOwnVariables ? name : "AWS's SDKs", port);
    return { cwd, env: { PATH: process.env["PATH"], WITNESS: url, ...variables } };
  };
  const listJobs = async (): Promise<ListedJob[]> => {
    const path = "/v1/demands/celery/jobs";
    return JSON.parse((await socketCall(sidecars.socketPath, { path })).text).jobs;
  };
  return {
    runs,
    sidecars,
    listJobs,
    sendJobs: (names: string) =>
      promisify(execFile)("sh", ["-c", `${send} ${names}`], optionsAt(sidecars.ports.web)),
    startWorker: (port = sidecars.ports.worker, flags = "") =>
      startWorker(`${work} ${flags}`, optionsAt(port)),
    untilDone: () =>
      eventually(async () => {
        expect(new Set((await listJobs()).map(({ state }) => state))).toEqual(new Set(["done"]));
        return true;
      }, patiently),
  };
}

/** The first test of an application installs it. */
const withInstall = { timeout: 1_200_000 };

test.for(frameworks)(
  "$name runs a plain, a delayed and a failing job, and survives a killed worker and sidecar",
  withInstall,
  async ({ name, kind }) => {
    const shop = await startShop(name);
    await shop.sendJobs("plain failing delayed");
    const jobs = await shop.listJobs();
    expect(jobs.map(({ state }) => state)).toEqual(["ready", "ready", "delayed"]);
    expect(jobs[0]?.kind).toBe(kind);
    const kill = shop.startWorker();
    await shop.untilDone();

    await shop.sendJobs("killed");
    await eventually(() => shop.runs["killed"] !== undefined, patiently);
    // So the worker looks busy to `scale`.
    expect((await shop.listJobs()).at(-1)?.state).toBe("running");
    kill();
    shop.startWorker();
    await shop.untilDone();
    expect(shop.runs).toEqual({ plain: 1, failing: 2, delayed: 1, killed: 2 });

    process.kill(sidecarPids(shop.sidecars).get("worker") ?? expect.fail("no sidecar"), "SIGKILL");
    await shop.sendJobs("afterwards");
    await eventually(() => shop.runs["afterwards"] !== undefined, patiently);
  },
);

describe("Celery", withInstall, () => {
  test("runs a task again whose own process was killed", async () => {
    const shop = await startShop("Celery");
    shop.startWorker();
    await shop.sendJobs("crashing");
    await shop.untilDone();
    expect(shop.runs).toEqual({ crashing: 2 });
  });

  test("polls again after failed receives, which kombu 5.7.0 does not", async () => {
    const shop = await startShop("Celery");
    const proxy = await startFailingProxy(shop.sidecars.ports.worker, 3);
    shop.startWorker(proxy);
    await shop.sendJobs("plain");
    await shop.untilDone();
  });

  test.for(["Refuse", "Wait"])(
    "finishes each chain of a full queue with overflow: %s",
    async (overflow) => {
      const shop = await startShop("Celery", { demandSpec: { queue: { maxJobs: 20, overflow } } });
      const chains = Array.from({ length: 20 }, (_, at) => `chain${at}`);
      await shop.sendJobs(chains.join(" "));
      shop.startWorker();
      await shop.untilDone();
      const tasks = chains.flatMap((it) => [it, `after-${it}`]);
      expect(Object.keys(shop.runs).sort()).toEqual(tasks.sort());
    },
  );

  // If each idle queue held its poll for 10 s, these tasks would take at least ten minutes.
  test.for(["prefork", "gevent"])("with %s, is not stalled by 11 idle queues", async (pool) => {
    const others = Array.from({ length: 11 }, (_, at) => `idle${at}`);
    const shop = await startShop("Celery", { others });
    await shop.sendJobs("plain ".repeat(500));
    shop.startWorker(undefined, `--pool ${pool} --queues ${others.join()},celery`);
    await eventually(() => shop.runs["plain"] === 500, patiently);
  });

  test("ignores a task's priority", async () => {
    const shop = await startShop("Celery");
    await shop.sendJobs("plain priority0 priority9 last");
    shop.startWorker(undefined, "--pool solo");
    await shop.untilDone();
    expect(Object.keys(shop.runs)).toEqual(["plain", "priority0", "priority9", "last"]);
  });

  test("runs a revoked task, and reports no error", async () => {
    const shop = await startShop("Celery");
    shop.startWorker();
    await shop.sendJobs("plain");
    await shop.untilDone();
    await shop.sendJobs("revoked");
    await shop.untilDone();
    expect(shop.runs).toEqual({ plain: 1, revoked: 1 });
  });

  test("fails to inspect its workers, because the reply queue does not exist", async () => {
    const shop = await startShop("Celery");
    await expect(shop.sendJobs("inspect")).rejects.toThrow(/QueueDoesNotExist.*pidbox/);
  });

  test("asks for the queue a-b in place of a.b", async () => {
    const shop = await startShop("Celery");
    await expect(shop.sendJobs("dot")).rejects.toThrow('"a-b"');
  });
});

test("Dramatiq retries a job of a full queue", withInstall, async () => {
  const shop = await startShop("Dramatiq", { demandSpec: { queue: { maxJobs: 1 } } });
  await shop.sendJobs("failing");
  shop.startWorker();
  await shop.untilDone();
  expect(shop.runs).toEqual({ failing: 2 });
});

test.for([
  ["tags", '"TagQueue"'],
  ["dead_letter", '"jobs_dlq"'],
] as const)("Dramatiq's option %s is refused for %s", withInstall, async ([option, missing]) => {
  const shop = await startShop("Dramatiq");
  await expect(shop.sendJobs(option)).rejects.toThrow(missing);
});

describe("a delay of more than 15 minutes", withInstall, () => {
  test.for([
    ["Celery", 60],
    ["Symfony Messenger", 15],
  ] as const)("is asked of %s as an hour, and lasts %i minutes", async ([name, minutes]) => {
    const shop = await startShop(name);
    await shop.sendJobs("late");
    const [job = expect.fail("no job")] = await shop.listJobs();
    const path = `/v1/jobs/${job.id}/explain`;
    const { reasons } = JSON.parse((await socketCall(shop.sidecars.socketPath, { path })).text);
    const delayMs = Date.parse(reasons[0].facts.until) - Date.parse(job.createdAt);
    expect(Math.round(delayMs / 60_000)).toBe(minutes);
  });

  test("is refused by Dramatiq", async () => {
    const shop = await startShop("Dramatiq");
    await expect(shop.sendJobs("late")).rejects.toThrow("MessageDelayTooLong");
  });
});
