import { describe, expect, expectTypeOf, test } from "vitest";
import {
  Capability,
  type Demand,
  type JobHandle,
  type Kinds,
  type MessageInput,
  RetryableError,
  type SqlClient,
  type WorkContext,
} from "../../../../../clients/typescript/index.ts";
import { testApp } from "./test-app.ts";

const functions = {
  resize: async ({ width }: { id: string; width: number }) => ({ height: width / 2 }),
  detectFaces: ({ id }: { id: string }, { kind }: WorkContext) => [id, kind],
};
type Photos = Kinds<typeof functions>;

describe("a Capability with kinds", () => {
  test("runs the function of each job's kind inside its middleware", async () => {
    const { environment, demand } = await testApp();
    const kinds: unknown[] = [];
    environment.run(
      () =>
        new Capability("photos", functions, {
          middleware: (_job, { kind }, next) => (kinds.push(kind), next()),
        }),
    );
    const photos = demand<Photos>("photos");
    expect(await photos.addAndWait({ id: "a", width: 8 }, { kind: "resize" })).toEqual({
      height: 4,
    });
    expect(await photos.addAndWait({ id: "a" }, { kind: "detectFaces" })).toEqual([
      "a",
      "detectFaces",
    ]);
    expect(kinds).toEqual(["resize", "detectFaces"]);
  });

  test("gives back the jobs of other kinds without an attempt, and warns once of each", async () => {
    const { environment, demand, worker, warnings } = await testApp();
    const old = worker("photos", functions);
    const photos = demand("photos");
    const kinds = ["crop", "crop", "toString", undefined];
    await photos.addMany(kinds, (_request, at) => ({ kind: kinds[at], maxAttempts: 1 }));
    await environment.advance(60_000);
    expect(warnings).toEqual(Array(3).fill("UNKNOWN_KIND"));
    await old.close();
    worker("photos", (_request, { attempt }) => attempt);
    await environment.advance(600_000);
    const outcomes = (await environment.added(photos)).map(({ outcome }) => outcome);
    expect(outcomes).toMatchObject(kinds.map(() => ({ result: 1 })));
  });

  test.each([{}, { resize: 1 }, { "no kind": () => 1 }])("refuses %o", async (work) => {
    const { worker } = await testApp();
    const refusal = expect.objectContaining({ code: "INVALID_OPTION" });
    expect(() => worker("photos", work as never)).toThrow(refusal);
  });
});

describe("an add", () => {
  test("may set its own number of attempts", async () => {
    const { environment, demand, worker } = await testApp();
    worker("photos", () => Promise.reject(new RetryableError("NOT_YET", "Try again.")));
    const photos = demand("photos");
    const { id } = await photos.add(1, { maxAttempts: 2 });
    await environment.advance(600_000);
    expect(await photos.lookup(id)).toMatchObject({ state: "dead", attempts: 2 });
  });

  test("may keep the job of its unique key as it is", async () => {
    const { environment, demand, worker } = await testApp();
    worker("photos", (request) => request);
    const photos = demand("photos");
    const options = { uniqueKey: "a", ifExists: "keep" } as const;
    const first = await photos.add("old", options);
    const second = await photos.add("new", options);
    expect([second.id, await second.result()]).toEqual([first.id, "old"]);
    expect(await environment.added(photos)).toMatchObject([{ request: "old" }]);
  });

  test.each([
    { kind: "" },
    { kind: "a b" },
    { maxAttempts: 0 },
    { maxAttempts: 1.5 },
    { ifExists: "replace" },
    { ifExists: "skip", uniqueKey: "a" },
  ])("is refused with %o", async (options) => {
    const added = (await testApp()).demand("photos").add(1, options as never);
    await expect(added).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });
});

/** The compiler checks these functions, and nobody calls them. */
export async function requestsFitTheirKinds(
  photos: Demand<Photos>,
  job: WorkContext,
  sql: SqlClient,
) {
  const photo = { id: "a", width: 1 };
  const bare = { id: "a" };
  const resize = { kind: "resize" } as const;
  type Handle = JobHandle<{ height: number }>;
  expectTypeOf(await photos.add(photo, { kind: "resize", maxAttempts: 3 })).toEqualTypeOf<Handle>();
  expectTypeOf(await photos.addInTransaction(sql, photo, resize)).toEqualTypeOf<Handle>();
  expectTypeOf(await photos.addAndWait(photo, resize)).toEqualTypeOf<{ height: number }>();
  expectTypeOf(await photos.addMany([photo], resize)).toEqualTypeOf<Handle[]>();
  const many = await photos.addMany([photo], ({ width }) => ({ kind: "resize", priority: width }));
  expectTypeOf(many).toEqualTypeOf<Handle[]>();
  expectTypeOf((await photos.list()).jobs[0]?.request?.id).toEqualTypeOf<string | undefined>();
  await job.batch("a", photos, [photo], ({ width }) => ({ kind: "resize", priority: width }));
  await job.batch("a", photos, (after = 0) => ({ requests: [photo], next: after + 1 }), resize);
  // @ts-expect-error The kind is missing.
  await photos.add(photo);
  // @ts-expect-error The kind is unknown.
  await photos.add(photo, { kind: "crop" });
  // @ts-expect-error The request is that of another kind.
  await photos.add(bare, resize);
  // @ts-expect-error The same.
  await photos.addAndWait(bare, resize);
  // @ts-expect-error The same.
  await photos.addInTransaction(sql, bare, resize);
  // @ts-expect-error The same.
  await photos.addMany([bare], resize);
  // @ts-expect-error The same.
  await photos.addMany([bare], ({ id }) => ({ kind: "resize", tenant: id }));
  // @ts-expect-error The same.
  await job.batch("a", photos, [bare], resize);
  // @ts-expect-error The same.
  await job.batch("a", photos, () => ({ requests: [bare] }), resize);
  // @ts-expect-error The kind is missing.
  await job.batch("a", photos, [photo]);
}

export function functionsFitTheirKinds() {
  type Sizes = Kinds<{ double(size: number): number; name(size: number): Promise<string> }>;
  void new Capability<Sizes>("sizes", {
    double: (size) => 2 * size,
    name: (size) => size.toFixed(),
  });
  // @ts-expect-error A kind is missing.
  void new Capability<Sizes>("sizes", { double: (size) => 2 * size });
  // @ts-expect-error A result has the wrong type.
  void new Capability<Sizes>("sizes", { double: String, name: String });
}

export function genericCodeCompiles<Res>(demand: Demand<string, Res>): Promise<Res> {
  return demand.addAndWait("a", { kind: "any" });
}

export async function aGenericRequestCompiles<Req>(
  demand: Demand<Req>,
  request: MessageInput<Req>,
  job: WorkContext,
) {
  await demand.add(request);
  await demand.addMany([request], { kind: "any" });
  await job.batch("a", demand, [request]);
}

export function aParentCompiles(
  mails: Demand<{ to: string; url: string }>,
  readersAfter: (after: number, count: number) => Promise<{ id: number; to: string }[]>,
) {
  return new Capability("newsletters", async ({ issue }, job) => {
    const url = await job.step("render", () => `/issues/${issue}`);
    const sent = await job.batch("send", mails, async (after = 0) => {
      const readers = await readersAfter(after, 1000);
      return { requests: readers.map(({ to }) => ({ to, url })), next: readers.at(-1)?.id };
    });
    await job.batch("texts", mails, (after: string = "") => ({ requests: [], next: `${after}a` }));
    // @ts-expect-error The request is not that of the Demand.
    await job.batch("wrong", mails, [{ to: "ann" }]);
    await job.sleep("wait for bounces", 86_400_000);
    await job.step("report", () => [sent.done, sent.dead]);
  });
}
