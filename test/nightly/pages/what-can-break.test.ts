/**
 * One folder with real sidecars has all faults that docs/operations/what-can-break.md lists for
 * one machine. The tests compare the page with what `spillway status` and `/readyz` report.
 */
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, test } from "vitest";
import { stringify } from "yaml";
import { Capability, config, Demand } from "../../../clients/typescript/index.ts";
import { makeClusterCredentials, makeNodeCredentials } from "../../../cli/up/state/credentials.ts";
import { nameFolder, persistentStateFolder } from "../../../cli/up/folder-name.ts";
import { replicaPaths } from "../../../cli/up/state/state-folder.ts";
import { storePathOf } from "../../../sidecar/sessions/relief/store-path.ts";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { startValkey } from "../../relief/valkey-servers.ts";
import { eventually } from "../../support/eventually.ts";
import type { FolderContent } from "../../support/example-folder.ts";
import { capabilityManifest, demandManifest, tierManifest } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { PostgresServer } from "../../support/postgres-server.ts";
import { RespClient } from "../../support/resp-client.ts";
import { repository } from "../../support/running-folder.ts";
import { situations } from "../../support/situations/index.ts";
import { socketCall } from "../../support/socket-client.ts";
import { sqsClient, sqsDemand } from "../../component/sidecar/work/api/sqs/sqs-client.ts";
import { prepareUp, type UpFolders } from "../../integration/up/up-folder.ts";
import { spillway, UpProcess } from "../../support/up-process.ts";

const sidecar = [process.execPath, join(repository, "dist/sidecar/main.js")];

let places: UpFolders;
let up: UpProcess;
let database: PostgresServer;
/** What the folder needs at its end, the last first. */
const ends: (() => Promise<void>)[] = [];
const atEnd = (end: () => Promise<void>): void => void ends.unshift(end);

interface Status {
  readonly problems: readonly string[];
  readonly problemCodes: readonly string[];
  readonly programs: readonly { readonly sidecar: { readonly adminUrl: string } }[];
}

type Change = NonNullable<Parameters<typeof demandManifest>[0]>;

/** A program for each row that needs one, and `web`, which has the queues and the table. */
async function brokenFolder(): Promise<FolderContent> {
  const app = (name: string, command: string, more: object = {}): object => {
    return { name, labels: { app: name }, command: ["node", "-e", command], ...more };
  };
  const stays = "setInterval(() => {}, 60_000)";
  const fails = "console.error('no such table'); process.exit(3)";
  const port = await reservePort();
  const named = (name: string) => (it: ReturnType<typeof demandManifest>) => {
    it.metadata.name = name;
    if (it.kind === "Capability") it.spec.selector.matchLabels.app = name;
  };
  const closed = capabilityManifest((it) => {
    named("closed")(it);
    it.spec.contract.response = "images.v1.Unused";
    it.spec.deliver = { port };
  });
  const selectless = demandManifest((it) => {
    named("selectless")(it);
    it.spec.selector.matchLabels.app = "nobody";
  });
  /** With a contract of their own: nobody else works for them. */
  const unused = (name: string, change: Change = () => {}): Change => {
    return (it) => {
      named(name)(it);
      it.spec.contract.request = "images.v1.Unused";
      change(it);
    };
  };
  const dropping = unused("dropping", (it) => {
    it.spec.deadLetter = { maxJobs: 1 };
  });
  const mistyped = unused("mistyped", (it) => {
    it.spec.selector.matchLabels.app = "web";
  });
  const forgetful = unused("forgetful", (it) => {
    it.spec.contract.response = "images.v1.Unused";
    it.spec.selector.matchLabels.app = "forgetful";
    it.spec.queue = { standbys: false };
  });
  const lonely = unused("lonely", (it) => {
    it.spec.contract.response = "images.v1.Unused";
  });
  const headless = unused("headless", (it) => {
    lonely(it);
    it.metadata.name = "headless";
    it.spec.selector.matchLabels.app = "headless";
    it.spec.queue = { standbys: false };
  });
  const atWeb = (name: string): Change => {
    return (it) => {
      it.metadata.name = name;
      it.spec.contract = { json: name };
      it.spec.selector.matchLabels.app = "web";
    };
  };
  const narrowed: Change = (it) => {
    atWeb("filling-with-dead-jobs")(it);
    it.spec.queue = { maxJobs: 1 };
  };
  const stalled = (name: string) =>
    demandManifest((it) => {
      atWeb("narrow")(it);
      it.metadata.name = name;
    });
  const narrow = capabilityManifest((it) => {
    atWeb("narrow")(it);
    it.spec.maxDemands = 1;
  });
  const vanished = demandManifest(named("vanished"));
  const huge = tierManifest((it) => {
    named("huge")(it);
    it.spec.table = { entryCount: 67_108_864, entrySizeBytes: 1_048_576 };
  });
  const crowded = tierManifest((it) => {
    named("crowded")(it);
    it.spec.table = { entryCount: 1 };
  });
  const unshared = tierManifest((it) => {
    named("unshared")(it);
    it.spec = { front: { selector: { matchLabels: { app: "unshared" } } }, perPod: true };
  });
  const oversized = tierManifest((it) => {
    named("oversized")(it);
    it.spec = { front: it.spec.front, relief: {}, redis: { port: 0 } };
  });
  const policy = ["--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru"];
  const valkey = await startValkey(policy, { onEnd: atEnd });
  const evicting = tierManifest((it) => {
    named("store-may-evict")(it);
    it.spec.relief = { valkey: { address: `valkey://127.0.0.1:${valkey.port}` } };
  });
  return {
    demand: demandManifest(named("stranger")),
    capability: capabilityManifest(named("stranger")),
    files: {
      "closed.yaml": stringify(closed),
      "selectless.yaml": stringify(selectless),
      "vanished.yaml": stringify(vanished),
      "lonely.yaml": stringify(demandManifest(lonely)),
      "headless.yaml": stringify(demandManifest(headless)),
      "forgetful.yaml": stringify(demandManifest(forgetful)),
      "dropping.yaml": stringify(demandManifest(dropping)),
      "dead-jobs.yaml": stringify(demandManifest(narrowed)),
      "rejecting.yaml": stringify(capabilityManifest(atWeb("filling-with-dead-jobs"))),
      "mistyped.yaml": stringify(capabilityManifest(mistyped)),
      "unknown-kind.yaml": stringify(demandManifest(atWeb("unknown-kind"))),
      "lacking.yaml": stringify(capabilityManifest(atWeb("unknown-kind"))),
      "awaited-tenant.yaml": stringify(demandManifest(atWeb("awaited-tenant"))),
      "awaiting.yaml": stringify(capabilityManifest(atWeb("awaited-tenant"))),
      "stalled-a.yaml": stringify(stalled("stalled-delivery-a")),
      "stalled-b.yaml": stringify(stalled("stalled-delivery-b")),
      "dead-schedule.yaml": stringify(
        demandManifest((it) => {
          atWeb("dead-schedule")(it);
          it.spec = { store: "Postgres", selector: it.spec.selector };
        }),
      ),
      "db.uri": database.uriOf(),
      "narrow.yaml": stringify(narrow),
      "called-off.yaml": stringify(demandManifest(atWeb("called-off"))),
      "celery.yaml": stringify(
        sqsDemand("celery", "celery", { selector: { matchLabels: { app: "web" } } }),
      ),
      "leaves.yaml": stringify(capabilityManifest(unused("leaves"))),
      "unshared.yaml": stringify(unshared),
      "oversized.yaml": stringify(oversized),
      "store-may-evict.yaml": stringify(evicting),
      "huge.yaml": stringify(huge),
      "crowded.yaml": stringify(crowded),
    },
    apps: [
      app("web", stays),
      app("stranger", stays),
      app("hangs", stays),
      app("headless", stays, { replicas: 3 }),
      app("forgetful", stays),
      app("unshared", stays, { replicas: 2 }),
      app("closed", stays, { port }),
      app("crashes", fails),
      app("once", fails, { restart: "never" }),
      app("leaves", "process.exit(0)"),
    ],
  };
}

/** More users sign in than the table keeps. */
async function crowd(): Promise<void> {
  const { socketPath } = up.program("web-0").sidecar;
  const headers = { "content-type": "application/octet-stream" };
  for (let id = 0; id < 100; id++) {
    const path = `/v1/tiers/crowded/sessions/user-${id}`;
    await socketCall(socketPath, { method: "PUT", path, headers, body: "a" });
  }
}

/** A framework saves a session that is larger than an entry. */
async function saveTooMuch(): Promise<void> {
  const [state = ""] = readdirSync(places.runtimeFolder);
  const stateFolder = join(places.runtimeFolder, state);
  const { redisSocket } = replicaPaths({ stateFolder, memoryFolder: "" }, "web-0");
  const client = await RespClient.open(redisSocket);
  await client.send("SET", "session", "v".repeat(300_000));
  client.close();
}

/** A job framework tries to create its queue. */
async function createQueue(): Promise<void> {
  const sqs = sqsClient(Number(/SQS http:\S+:(\d+)/.exec(up.stdout)?.[1]));
  await sqs.createQueue({ QueueName: "sqs-refused" }).catch(() => undefined);
}

/** A relief process starts again, and finds half of its store. */
function truncateStore(): void {
  const project = `${process.env["XDG_STATE_HOME"]}/spillway/${nameFolder(places.folder).hash8}`;
  const path = storePathOf(persistentStateFolder(project, "relief.0"), "oversized");
  const pid = up.sidecarPidOf("relief-0");
  process.kill(pid, "SIGSTOP");
  truncateSync(path, statSync(path).size >> 1);
  process.kill(pid, "SIGKILL");
}

function post(path: string, body: object) {
  const { socketPath } = up.program("web-0").sidecar;
  const headers = { "content-type": "application/json" };
  return socketCall(socketPath, { method: "POST", path, headers, body: JSON.stringify(body) });
}

/** A worker gives every job back until the queue reports that, which takes a minute. */
async function lackKind(): Promise<void> {
  const { socketPath } = up.program("web-0").sidecar;
  const path = "/v1/demands/unknown-kind";
  while (!(await socketCall(socketPath, { path })).text.includes("unknownKinds")) {
    const pulled = await post("/v1/capabilities/unknown-kind/pull", { wait: "2s" });
    const [job] = (JSON.parse(pulled.text) as { jobs: { lease: string }[] }).jobs;
    if (job === undefined) await post(`${path}/jobs`, {});
    else await post(`/v1/leases/${job.lease}/release`, { unknownKind: true });
  }
}

/** The runs of a schedule add a child for a paused tenant. The worker stays until `up` ends. */
async function awaitPausedTenant(): Promise<void> {
  config.useSidecar(up.program("web-0").sidecar.socketPath);
  const jobs = new Demand("awaited-tenant");
  const worker = new Capability("awaited-tenant", (_, job) =>
    job.batch("all", jobs, [{}], { tenant: "bob" }),
  );
  atEnd(async () => void (await Promise.all([worker.close(), jobs.close()])));
  await jobs.tenant("bob").pause();
  await jobs.add({}, { uniqueKey: "nightly", cron: "@yearly" });
  await jobs.redriveMany({ state: "delayed", isSchedule: true });
}

/** A worker may serve only one of two queues. It empties that, and pulls until `up` ends. */
async function starve(): Promise<void> {
  for (const queue of ["a", "b"]) await post(`/v1/demands/stalled-delivery-${queue}/jobs`, {});
  for (;;) {
    const pulled = await post("/v1/capabilities/narrow/pull", { wait: "30s" });
    const { jobs } = JSON.parse(pulled.text) as { jobs: { lease: string }[] };
    for (const { lease } of jobs) await post(`/v1/leases/${lease}/complete`, {});
  }
}

/** A worker answers with a wrong type, and gives up more jobs than are kept. */
async function mistype(): Promise<void> {
  for (let job = 0; job < 2; job++) {
    await post("/v1/demands/dropping/jobs", {});
    const pulled = await post("/v1/capabilities/mistyped/pull", { wait: "10s" });
    const { jobs } = JSON.parse(pulled.text) as { jobs: { lease: string }[] };
    const lease = `/v1/leases/${jobs[0]?.lease}`;
    await post(`${lease}/complete`, { image: 5 });
    await post(`${lease}/reject`, {});
  }
}

/** A Demand's manifest is deleted while a job waits. */
async function vanish(): Promise<void> {
  const { socketPath } = up.program("web-0").sidecar;
  const path = "/v1/demands/vanished";
  const headers = { "content-type": "application/x-protobuf", "spillway-delay": "1h" };
  await socketCall(socketPath, { method: "POST", path: `${path}/jobs`, headers, body: "" });
  rmSync(join(places.folder, "vanished.yaml"));
  await eventually(async () =>
    (await socketCall(socketPath, { path })).text.includes("droppedInSeconds"),
  );
}

/** Adds a job to a queue that no worker serves. */
async function addTo(program: string, demand: string): Promise<void> {
  const { socketPath } = up.program(program).sidecar;
  const headers = { "content-type": "application/x-protobuf" };
  const path = `/v1/demands/${demand}/jobs`;
  await socketCall(socketPath, { method: "POST", path, headers, body: "" });
}

/** A program adds to the name that a Demand had before. */
async function addToOldName(): Promise<void> {
  const register = "select spillway.register('renamed', owner, null) from spillway.demands";
  await database.run("postgres", `${register}; select spillway.add('renamed', '{}')`);
}

/** SQL does not check the syntax of an expression. */
async function addInvalidSchedule(): Promise<void> {
  const add = "select spillway.add('dead-schedule', '{}', unique_key => 'k', cron => 'never')";
  await database.run("postgres", add);
}

/** A dead job takes the only place of its queue. */
async function fillWithDeadJob(): Promise<void> {
  await post("/v1/demands/filling-with-dead-jobs/jobs", {});
  const pulled = await post("/v1/capabilities/filling-with-dead-jobs/pull", { wait: "10s" });
  await post(`/v1/leases/${JSON.parse(pulled.text).jobs[0].lease}/reject`, {});
}

/** The only sidecar of a queue is killed while a job waits in its memory. */
async function forget(): Promise<void> {
  await addTo("forgetful-0", "forgetful");
  process.kill(up.sidecarPidOf("forgetful-0"), "SIGKILL");
}

/** @returns the names of the two replicas that have the queue `headless`. A third forwards. */
function headlessPair(): Promise<string[]> {
  const { socketPath } = up.program("headless-0").sidecar;
  return eventually(async () => {
    const { text } = await socketCall(socketPath, { path: "/v1/demands/headless" });
    const { primary, backup } = JSON.parse(text).replication;
    return backup !== undefined && [primary, backup].map((it) => it.split(".")[0]);
  });
}

/** Its sidecar is started again with a certificate that the others do not trust. */
async function estrange(name: string): Promise<void> {
  const [state = ""] = readdirSync(places.runtimeFolder);
  const stateFolder = join(places.runtimeFolder, state);
  const elsewhere = join(dirname(places.folder), "elsewhere");
  mkdirSync(elsewhere);
  const folder = nameFolder(places.folder);
  const nowMs = Date.now();
  const authority = await makeClusterCredentials(elsewhere, folder, nowMs);
  const paths = replicaPaths({ stateFolder, memoryFolder: "" }, name);
  const nodeId = `${name}.${folder.hash8}`;
  await makeNodeCredentials(authority, { folder, nodeId, paths, nowMs });
  process.kill(up.sidecarPidOf(name), "SIGKILL");
}

beforeAll(async () => {
  database = await PostgresServer.start();
  atEnd(() => database.remove());
  // Only the bundled command has the SQL files, and this test runs its modules.
  await database.run("postgres", schemaSql());
  places = prepareUp(await brokenFolder(), atEnd);
  appendFileSync(join(places.folder, "apps.yaml"), "postgres: { uriFile: db.uri }\n");
  up = new UpProcess({ ...places, sidecar, atEnd });
  await up.ready();
  void starve().catch(() => undefined);
  await addToOldName();
  await addInvalidSchedule();
  await awaitPausedTenant();
  await lackKind();
  await post("/v1/demands/called-off/pause", {});
  await vanish();
  await mistype();
  await fillWithDeadJob();
  const mistaken = "apiVersion: spillway.dev/v1alpha1\nkind: Demandd\n";
  writeFileSync(join(places.folder, "mistaken.yaml"), mistaken);
  await crowd();
  await saveTooMuch();
  await createQueue();
  truncateStore();
  await forget();
  await estrange("stranger-0");
  const hanging = ["hangs-0", ...(await headlessPair())];
  for (const pid of hanging.map((name) => up.sidecarPidOf(name))) {
    process.kill(pid, "SIGSTOP");
    // A stopped process does not notice that `up` has ended.
    atEnd(async () => void process.kill(pid, "SIGCONT"));
  }
}, 240_000);

afterAll(async () => {
  for (const end of ends) await end();
});

/** What a person sees. */
interface Seen {
  readonly problems: readonly (readonly [code: string | undefined, text: string])[];
  /** Of every sidecar that answers. */
  readonly readiness: string;
}

async function look(): Promise<Seen> {
  const { stdout } = spillway(["status", places.folder, "--json"], places.runtimeFolder);
  const { problems, problemCodes, programs } = JSON.parse(stdout) as Status;
  const answers = programs.map(async ({ sidecar: { adminUrl } }) => {
    const signal = AbortSignal.timeout(1_000);
    return (await fetch(`${adminUrl}/readyz`, { signal })).text();
  });
  const settled = await Promise.allSettled(answers);
  return {
    problems: problems.map((text, at) => [problemCodes[at], text]),
    readiness: settled.map((it) => (it.status === "fulfilled" ? it.value : "")).join("\n"),
  };
}

/** The last look, which is good for many rows: the sidecar that hangs makes each take 5 s. */
let seen: Seen = { problems: [], readiness: "" };

const rows = situations.filter(({ reproducedBy }) => reproducedBy === "folder");

test.for(rows)("$name: $what", async ({ name, says: { status, readyz = "" } }) => {
  const [code, words = ""] = status ?? [];
  const isTold = (): boolean =>
    seen.readiness.includes(readyz) &&
    seen.problems.some((it) => it[0] === code && it[1].includes(name) && it[1].includes(words));
  await eventually(
    async () => {
      if (!isTold()) seen = await look();
      if (!isTold()) throw new Error(JSON.stringify(seen));
      return true;
    },
    { what: `the row ${name}` },
  );
});
