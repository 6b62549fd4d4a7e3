/**
 * Programs that rely on what a queue retains, and check it. Each has keys, jobs and batches of its
 * own. A job's kind says what its worker does. Ages count from before a call, so that a program
 * never expects more than was promised.
 */
import { create } from "@bufbuild/protobuf";
import { type Batch, BatchCallSchema } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { loneTenantShare } from "../../../runtime/pure/tenant-room.ts";
import type { AddOptions } from "../../../sidecar/work/core/add-options.ts";
import type { JobInfo } from "../../../sidecar/work/core/job.ts";
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import type { JobFilter } from "../../../sidecar/work/jobs/job-filter.ts";
import type { AdminCall, DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { DemandQueue } from "../../../sidecar/work/queue/demand-queue.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import { requestOf } from "../work/job-behaviour.ts";
import { Client, codeOf, type Steps, type Target } from "./client.ts";

/** The room for keys in a pod whose other Demands have taken all that they can. */
const keyRoom = 1_000;

type Program = (client: Client) => Steps;

interface Child {
  readonly kind: "quick" | "rejected";
  readonly tenant: string | undefined;
}

export class Programs {
  /** How often each rule was put to the test. */
  readonly counts = {
    repeats: 0,
    refusedKeys: 0,
    deadReads: 0,
    refusedForDead: 0,
    redrives: 0,
    wholeLists: 0,
    refusedLists: 0,
    erasedAdds: 0,
    erasedChildren: 0,
    resumes: 0,
  };
  readonly #target: Target;
  readonly #options: DemandOptions;
  readonly #random: SeededRandom;
  #started = 0;

  constructor(target: Target, options: DemandOptions, random: SeededRandom) {
    this.#target = target;
    this.#options = options;
    this.#random = random;
  }

  /** Starts programs until a time. In some runs, one burst of them fills the room for keys. */
  start(untilMs: number): void {
    const { world } = this.#target;
    const random = this.#random;
    const all: Program[] = [
      (client) => this.#repeatKey(client),
      (client) => this.#die(client),
      (client) => this.#die(client),
      (client) => this.#runBatch(client),
      (client) => this.#erase(client),
    ];
    const next = (): void => {
      this.#run(random.pick(all));
      if (world.nowMs < untilMs) world.after(random.integer(1, 3_000), next);
    };
    next();
    if (random.chance(0.4)) world.at(random.integer(10_000, untilMs), () => this.#floodKeys());
  }

  #run(program: Program): void {
    const client = new Client(`program-${++this.#started}`, this.#target);
    client.run(program(client));
  }

  /** These adds share one job, so that only their keys take room. */
  #floodKeys(): void {
    const options = { tenant: this.#tenant(), uniqueKey: "flood", keepExisting: true };
    for (let count = 0; count < 1.05 * keyRoom; count++) {
      this.#run((client) => this.#repeatKey(client, options, count % 100 === 0));
    }
  }

  /** A repeat within the key's age gets the first id, whatever is full or gone. */
  *#repeatKey(client: Client, extra?: AddOptions, repeats = true): Steps {
    const options = { tenant: this.#tenant(), ...extra };
    const untilMs = client.nowMs + this.#options.retention.keys.maxAgeMs;
    const id = idOf(yield* this.#add(client, options));
    while (id !== undefined && repeats) {
      yield* this.#pause(client);
      if (client.nowMs >= untilMs) return;
      const reply = yield* this.#add(client, options);
      if (client.nowMs >= untilMs) return;
      client.expect(idOf(reply) === id, "key-age", `a repeat got ${JSON.stringify(reply)}`);
      this.counts.repeats += 1;
    }
  }

  /** A dead job stays for its age and no longer, and can be redriven however full the queue is. */
  *#die(client: Client): Steps {
    let openAtMs = client.nowMs;
    const id = idOf(yield* this.#add(client, { kind: "rejected", tenant: this.#tenant() }));
    let deadAtMs = Infinity;
    let redrivenRun = 0;
    const { maxAgeMs } = this.#options.deadLetter;
    while (id !== undefined) {
      yield* this.#pause(client);
      const { jobs, keys, atMs } = yield* client.read((queue) => ({
        jobs: listOf(queue, {}),
        keys: queue.report(client.nowMs).keyRoom?.count ?? 0,
        atMs: client.nowMs,
      }));
      client.expect(keys <= keyRoom, "key-room", `the queue has ${keys} keys`);
      this.#checkRoom(client, jobs);
      const job = jobs.find((it) => it.id === id);
      const isOld = atMs >= openAtMs + maxAgeMs;
      client.expect(job !== undefined || isOld, "dead-age", "its dead job has gone");
      if (job === undefined) return;
      if (job.outcome === undefined) {
        openAtMs = atMs;
        continue;
      }
      this.counts.deadReads += 1;
      deadAtMs = Math.min(deadAtMs, atMs);
      const isOverdue = atMs > deadAtMs + maxAgeMs + this.#target.maxLagMs;
      client.expect(!isOverdue, "dead-expiry", "its dead job takes room beyond its age");
      client.expect(job.outcome.run > redrivenRun, "redrive", "its job was not redriven");
      if (!this.#random.chance(0.15)) continue;
      redrivenRun = job.outcome.run;
      deadAtMs = Infinity;
      this.counts.redrives += 1;
      yield* client.call(
        this.#random.chance(0.5)
          ? { type: "redrive", sequence: job.sequence }
          : { type: "bulk", bulk: { action: "redrive", filter: { ids: [id] } } },
      );
    }
  }

  /** Pages and the runs of schedules, which have no kind, may exceed the limits. */
  #checkRoom(client: Client, jobs: readonly JobInfo[]): void {
    const { maxJobs } = this.#options.queue;
    const added = jobs.filter(({ batch, kind }) => batch === undefined && kind !== undefined);
    const inRoom = added.filter(({ outcome, state }) => outcome === undefined || state === "dead");
    const ofTenant = inRoom.filter(({ tenant }) => tenant === "acme").length;
    const fits = inRoom.length <= maxJobs && ofTenant <= loneTenantShare * maxJobs;
    client.expect(fits, "dead-room", `${inRoom.length} jobs are open or dead, ${ofTenant} of acme`);
  }

  /** Its parent waits for many times `retention.maxAge` before it saves the result. */
  *#runBatch(client: Client): Steps {
    const random = this.#random;
    const id = yield* this.#newBatchId(client);
    if (id === undefined) return;
    const children = Array.from({ length: 4 }, (): Child => {
      return { kind: random.chance(0.15) ? "rejected" : "quick", tenant: this.#tenant() };
    });
    yield* this.#addPage(client, { id, number: 0, next: "2" }, children.slice(0, 2));
    yield* this.#pause(client);
    yield* this.#checkChildren(client, id, children.slice(0, 2), Infinity);
    yield* this.#addPage(client, { id, number: 1 }, children.slice(2));
    for (let hasSaved = false; !hasSaved;) {
      yield* this.#pause(client);
      const { pages, open } = yield* this.#callBatch(client, { id });
      client.expect(pages === 2, "batch-age", `its unsaved record has ${pages} pages`);
      yield* this.#checkChildren(client, id, children, Infinity);
      hasSaved = open === 0 && random.chance(0.3);
    }
    const untilMs = client.nowMs + this.#options.retention.maxAgeMs;
    yield* this.#callBatch(client, { id, isSaved: true });
    for (const share of [0.8, 0.8]) {
      yield* client.sleep(share * this.#options.retention.maxAgeMs);
      yield* this.#checkChildren(client, id, children, untilMs);
    }
  }

  /** A list is whole or refused. Until a time, only a limit of the manifest drops an outcome. */
  *#checkChildren(client: Client, batch: string, added: readonly Child[], untilMs: number): Steps {
    const seen = yield* client.read((queue) => ({
      jobs: listOf(queue, { batch }),
      isRefused: queue.lacksChildren({ batch }),
      refusesDead: queue.lacksChildren({ batch, state: "dead" }),
      hasDroppedEarly: queue.hasDroppedEarly,
      isYoung: client.nowMs < untilMs,
    }));
    const { jobs, isRefused } = seen;
    const what = `its list has ${jobs.length} of ${added.length} children`;
    client.expect(isRefused || jobs.length === added.length, "whole-list", what);
    this.counts[isRefused ? "refusedLists" : "wholeLists"] += 1;
    if (!seen.isYoung) return;
    const dying = (all: readonly { kind?: string | undefined }[]): number =>
      all.filter(({ kind }) => kind === "rejected").length;
    const hasDead = dying(jobs) === dying(added) && !seen.refusesDead;
    client.expect(hasDead, "dead-age", "a dead child cannot be listed");
    if (!isRefused) return;
    const mayDrop = this.#options.retention.maxJobs !== undefined && jobs.length < added.length;
    client.expect(mayDrop, "batch-age", `${what}, and is refused`);
    client.expect(seen.hasDroppedEarly, "whole-list", `${what}, and the others seem unknown`);
  }

  /** Nothing of an erased tenant is accepted until it is resumed. */
  *#erase(client: Client): Steps {
    const tenant = client.name;
    const id = yield* this.#newBatchId(client);
    yield* this.#add(client, { tenant });
    yield* eraseTenant(client, tenant);
    for (let count = this.#random.integer(1, 5); count > 0; count--) {
      yield* this.#pause(client);
      const reply = yield* this.#add(client, { tenant });
      const isRefused = codeOf(reply) === "TENANT_ERASED";
      client.expect(isRefused, "tombstone", `an add got ${JSON.stringify(reply)}`);
      this.counts.erasedAdds += 1;
    }
    if (id !== undefined) {
      const children = [tenant, undefined].map((it): Child => ({ kind: "quick", tenant: it }));
      const { added, cancelled } = yield* this.#addPage(client, { id, number: 0 }, children);
      const what = `${cancelled} of ${added} children count as cancelled`;
      client.expect(added === 2 && cancelled === 1, "tombstone", what);
      yield* this.#checkChildren(client, id, children.slice(1), Infinity);
      this.counts.erasedChildren += 1;
    }
    const { length } = yield* client.read((queue) => listOf(queue, { tenant }));
    client.expect(length === 0, "tombstone", `its erased tenant has ${length} jobs`);
    yield* administer(client, { case: "setTombstone", value: { tenant, isSet: false } });
    yield* this.#pause(client);
    const code = codeOf(yield* this.#add(client, { tenant }));
    client.expect(code !== "TENANT_ERASED", "resume", "its resumed tenant is refused");
    this.counts.resumes += 1;
  }

  /** Each add has the program's key, which makes it safe to repeat. */
  *#add(client: Client, given: AddOptions): Steps<DemandReply> {
    const options = { kind: "quick", idempotencyKey: client.name, ...given };
    const request = requestOf(options.kind === "rejected" ? "rejected" : "quick", 2);
    const caller = { withoutOutcome: true };
    const reply = yield* client.call({ type: "add", request, options, caller });
    if (reply.kind !== "refused") return reply;
    const { code, detail } = reply.refusal;
    client.expect(code === "QUEUE_FULL" || code === "TENANT_ERASED", "refusal", detail);
    if (detail.includes("retention.keys.maxAge")) this.counts.refusedKeys += 1;
    if (/redrive or discard/i.test(detail)) this.counts.refusedForDead += 1;
    return reply;
  }

  /** @returns undefined if the queue has no room for the parent. */
  *#newBatchId(client: Client): Steps<string | undefined> {
    const parentId = idOf(yield* this.#add(client, {}));
    return parentId && `1.${parentId}.0.children`;
  }

  #addPage(
    client: Client,
    { id, ...page }: { id: string; number: number; next?: string },
    children: readonly Child[],
  ): Steps<Batch> {
    const jobs = children.map((options) => ({ request: requestOf(options.kind, 2), options }));
    return this.#callBatch(client, { id, page: { ...page, jobs } });
  }

  /** It sleeps while a page finds no room. */
  *#callBatch(client: Client, call: Parameters<typeof create<typeof BatchCallSchema>>[1]) {
    const batch = create(BatchCallSchema, call);
    for (;;) {
      const reply = yield* client.call({ type: "batch", batch, contractTag: 0 });
      if (reply.kind === "batch") return reply.batch;
      client.expect(codeOf(reply) === "QUEUE_FULL", "refusal", JSON.stringify(reply));
      yield* this.#pause(client);
    }
  }

  #pause(client: Client): Steps {
    return client.sleep(this.#random.integer(1, 10_000));
  }

  #tenant(): string | undefined {
    return this.#random.chance(0.5) ? "acme" : undefined;
  }
}

/** The steps of sidecar/work/host/erasure.ts. One pass is enough, because no add is in flight. */
function* eraseTenant(client: Client, tenant: string): Steps {
  const setTombstone = { case: "setTombstone", value: { tenant, isSet: true } } as const;
  yield* administer(client, { case: "beginErasure", value: tenant });
  yield* administer(client, setTombstone);
  yield* client.call({ type: "bulk", bulk: { action: "erase", filter: { tenant } } });
  yield* administer(client, setTombstone);
  yield* administer(client, { case: "endErasure", value: tenant });
}

function administer(client: Client, request: AdminCall): Steps<DemandReply> {
  return client.call({ type: "admin", request });
}

function listOf(queue: DemandQueue, filter: JobFilter): readonly JobInfo[] {
  return queue.list(filter, { limit: Infinity, after: 0 }, 0).jobs;
}

function idOf(reply: DemandReply): string | undefined {
  return reply.kind === "added" ? reply.id : undefined;
}
