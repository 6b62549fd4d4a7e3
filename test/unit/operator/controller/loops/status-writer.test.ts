import { expect, test, vi } from "vitest";
import { demands } from "../../../../../operator/controller/cache/cached-resource.ts";
import {
  differsBesidesStatus,
  StatusWriter,
} from "../../../../../operator/controller/loops/status-writer.ts";
import { Serialized } from "../../../../../operator/controller/cache/serialized.ts";
import type { ObjectError } from "../../../../../operator/controller/error-log.ts";
import { ApiError, type ApiObject, silentLog } from "../../../../../operator/kubernetes/index.ts";
import type { StoredMetadata } from "../../../../../resources/index.ts";
import { FakeClock } from "../../../../support/fake-clock.ts";
import { readable, storedDemand } from "../../reconcile/reconcile-rig.ts";

interface Told {
  readonly ready: number;
  readonly conditions: readonly [];
}

const { metadata } = readable(storedDemand());
const status = (ready: number): Told => ({ ready, conditions: [] });
const shown = (ready: number): Serialized<Told> => Serialized.of(status(ready));

/** Statuses that are written when a test lets them be, and timers that it fires. */
function rig() {
  const clock = new FakeClock();
  const sent: { readonly object: ApiObject; readonly answer: (error?: ApiError) => void }[] = [];
  const timers: (() => void)[] = [];
  let version = 100;
  const said: ObjectError[] = [];
  const client = {
    applyForVersion: (_: unknown, object: ApiObject) => {
      const { promise, resolve, reject } = Promise.withResolvers<string>();
      const answer = (error?: ApiError): void => {
        version += 1;
        if (error !== undefined) reject(error);
        else resolve(String(version));
      };
      sent.push({ object, answer });
      return promise;
    },
  };
  const after = (_: number, callback: () => void) => {
    timers.push(callback);
    return () => timers.splice(timers.indexOf(callback), 1);
  };
  const writes = new StatusWriter<Told>(
    { resource: demands, fieldManager: "tester" },
    // The one method of the client that is used.
    {
      client: client as never,
      dependencies: { clock, timers: { after }, log: silentLog } as never,
      errorLog: { report: (refusal: ObjectError) => said.push(refusal) } as never,
    },
  );
  return { clock, said, sent, timers, writes };
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("nothing is written before the start, and pending statuses are written then", () => {
  const { sent, writes } = rig();
  writes.setDesired(metadata, status(1), undefined);
  expect(sent).toEqual([]);
  writes.start();
  expect(sent.map(({ object }) => object)).toEqual([
    { metadata: { namespace: "shop", name: "thumbnails", uid: metadata.uid }, status: status(1) },
  ]);
});

test("the writer's own write is not mistaken for another client's when it is observed", async () => {
  const { sent, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  sent[0]?.answer();
  await turn();
  writes.observe({ ...metadata, resourceVersion: "101" }, shown(0));
  writes.observe({ ...metadata, resourceVersion: "99" }, shown(0));
  expect(sent).toHaveLength(1);
});

test("a status that another client overwrites is written again", async () => {
  const { clock, sent, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  sent[0]?.answer();
  await turn();
  clock.advance(500);
  writes.observe({ ...metadata, resourceVersion: "102" }, shown(0));
  expect(sent).toHaveLength(2);
});

test("a status that another client writes during an in-flight write is overwritten", async () => {
  const { clock, sent, timers, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  writes.observe({ ...metadata, resourceVersion: "102" }, shown(0));
  sent[0]?.answer();
  await turn();
  clock.advance(500);
  timers[0]?.();
  const objects = sent.map(({ object }) => object);
  expect(objects).toMatchObject([{ status: status(1) }, { status: status(1) }]);
});

test.each(["100", "101"])(
  "version %s, observed before the writer's own write returns 101, causes no rewrite",
  async (it) => {
    const { sent, writes } = rig();
    writes.start();
    writes.setDesired(metadata, status(1), undefined);
    writes.observe({ ...metadata, resourceVersion: it }, shown(0));
    sent[0]?.answer();
    await turn();
    expect([sent.length, writes.dirtyCount]).toEqual([1, 0]);
  },
);

test("a failed write is not retried if the cache shows that it was applied", async () => {
  const { sent, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  writes.observe({ ...metadata, resourceVersion: "101" }, shown(1));
  sent[0]?.answer(new ApiError("TIMEOUT", "no answer"));
  await turn();
  expect(writes.dirtyCount).toBe(0);
});

test("a response for a deleted object does not affect its successor", async () => {
  const { sent, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  const successor = { ...metadata, uid: "new" };
  writes.setDesired(successor, status(2), undefined);
  sent[0]?.answer(new ApiError("NOT_FOUND", "gone"));
  await turn();
  expect(writes.desired(successor)).toEqual(status(2));
});

test("a failed write is retried later, unless the object is gone", async () => {
  const { clock, sent, timers, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  sent[0]?.answer(new ApiError("SERVER_ERROR", "no"));
  await turn();
  expect([sent.length, timers.length]).toEqual([1, 1]);
  clock.advance(1_000);
  timers[0]?.();
  sent[1]?.answer(new ApiError("NOT_FOUND", "gone"));
  await turn();
  expect([sent.length, writes.dirtyCount, writes.desired(metadata)]).toEqual([2, 0, undefined]);
});

test.each(["INVALID", "BAD_REQUEST"] as const)(
  "a write rejected with %s is not retried until the spec changes",
  async (code) => {
    const { clock, said, sent, timers, writes } = rig();
    writes.start();
    writes.setDesired(metadata, status(1), undefined);
    sent[0]?.answer(new ApiError(code, "no"));
    await turn();
    clock.advance(3_600_000);
    writes.setDesired(metadata, status(2), undefined);
    writes.observe({ ...metadata, resourceVersion: "105" }, shown(0));
    expect([sent.length, timers.length, writes.desired(metadata)]).toEqual([1, 0, status(2)]);
    expect(said).toMatchObject([{ kind: "Demand", code, fields: { name: "thumbnails" } }]);
    writes.setDesired({ ...metadata, generation: metadata.generation + 1 }, status(2), shown(0));
    sent[1]?.answer();
    await turn();
    expect([sent[1]?.object, writes.dirtyCount]).toMatchObject([{ status: status(2) }, 0]);
  },
);

test("the status of a new spec is written although the previous write is rejected", async () => {
  const { clock, sent, timers, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  writes.setDesired({ ...metadata, generation: metadata.generation + 1 }, status(2), undefined);
  sent[0]?.answer(new ApiError("INVALID", "no"));
  await turn();
  clock.advance(1_000);
  timers[0]?.();
  expect(sent[1]?.object).toMatchObject({ status: status(2) });
});

test("a forbidden write is retried, eventually once a minute", async () => {
  const { clock, sent, timers, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  for (let refusals = 0; refusals < 10; refusals += 1) {
    sent.at(-1)?.answer(new ApiError("FORBIDDEN", "no"));
    await turn();
    clock.advance(60_000);
    timers.at(-1)?.();
  }
  expect(sent).toHaveLength(11);
});

test("stop waits for in-flight writes, and starts no new ones", async () => {
  const { sent, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  let ended = false;
  const end = writes.stop().then(() => (ended = true));
  writes.setDesired({ ...metadata, name: "other", uid: "other" }, status(1), undefined);
  await turn();
  expect([sent.length, ended]).toEqual([1, false]);
  sent[0]?.answer();
  await end;
  expect(sent).toHaveLength(1);
});

test("an object recreated under the same name has no desired status yet", () => {
  const { writes } = rig();
  writes.setDesired(metadata, status(1), undefined);
  expect(writes.desired({ ...metadata, uid: "new" })).toBeUndefined();
});

/** A status that was written and has come back. */
async function standing() {
  const parts = rig();
  const { sent, writes } = parts;
  writes.start();
  writes.setDesired(metadata, status(1), undefined);
  sent[0]?.answer();
  await turn();
  const stands = shown(1);
  writes.observe({ ...metadata, resourceVersion: "101" }, stands);
  return { ...parts, stands };
}

test("a confirmed status is read from the cache, not stored twice", async () => {
  const { stands, writes } = await standing();
  const read = vi.spyOn(stands, "read");
  expect(writes.desired(metadata)).toEqual(status(1));
  expect(read).toHaveBeenCalledOnce();
});

test("a confirmed status is not written again", async () => {
  const { sent, stands, writes } = await standing();
  writes.setDesired(metadata, status(1), stands);
  writes.observe({ ...metadata, resourceVersion: "102" }, stands);
  expect([sent.length, writes.dirtyCount]).toEqual([1, 0]);
});

test("a confirmed status that another client overwrites is written again", async () => {
  const { clock, sent, writes } = await standing();
  clock.advance(500);
  writes.observe({ ...metadata, resourceVersion: "102" }, shown(0));
  expect(sent.map(({ object }) => object)).toMatchObject([
    { status: status(1) },
    { status: status(1) },
  ]);
});

test("a reconcile that began before the write was observed does not write again", async () => {
  const { sent, writes } = await standing();
  writes.setDesired(metadata, status(1), undefined);
  expect(sent).toHaveLength(1);
});

test("the counts of a confirmed status are updated no sooner than 30 s after the last write", async () => {
  const { clock, sent, stands, timers, writes } = await standing();
  writes.setDesired(metadata, status(2), stands);
  expect([sent.length, writes.dirtyCount]).toEqual([1, 1]);
  clock.advance(30_000);
  timers[0]?.();
  expect(sent[1]?.object).toMatchObject({ status: status(2) });
});

test("a status that the cache shows already is not written", () => {
  const { sent, writes } = rig();
  writes.start();
  writes.setDesired(metadata, status(1), shown(1));
  expect([sent.length, writes.desired(metadata)]).toEqual([0, status(1)]);
});

test("a confirmed status does not apply to a recreated object", async () => {
  const { writes } = await standing();
  const successor = { ...metadata, uid: "new" };
  expect(writes.desired(successor)).toBeUndefined();
  writes.observe(successor, shown(0));
  expect(writes.dirtyCount).toBe(0);
});

test.each<[string, Partial<StoredMetadata>, boolean]>([
  ["a version", { resourceVersion: "8" }, false],
  ["the generation", { generation: 2 }, true],
  ["the annotation", { annotations: { "spillway.dev/reconcile": "paused" } }, true],
  ["the deletion timestamp", { deletionTimestamp: "2026-01-01T00:00:00Z" }, true],
  ["the object", { uid: "other" }, true],
])("a change of %s alone triggers a reconcile: %j %j", (_, change, expected) => {
  expect(differsBesidesStatus(metadata, { ...metadata, ...change })).toBe(expected);
});
