import { AsyncLocalStorage } from "node:async_hooks";
import { create } from "@bufbuild/protobuf";
import { BytesValueSchema, StringValueSchema as Text } from "@bufbuild/protobuf/wkt";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Capability, RejectError } from "../../../../../clients/typescript/index.ts";
import { type FakeCapabilityEndpoint, FakeHost } from "./fake-work-backend.ts";

function open(work: unknown, options: object = { json: "mail" }) {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const host = new FakeHost();
  const capability = host.run(() => new Capability(options as never, work as never));
  const link = host.capabilityEndpoints[0] as FakeCapabilityEndpoint;
  const deliver = () => link.deliver(Buffer.from("json" in options ? "1" : ""));
  const settle = async () => {
    await deliver();
    await vi.advanceTimersByTimeAsync(0);
    return link.settled.at(-1);
  };
  return { host, capability, link, deliver, settle };
}

test("each attempt begins in the context in which its Capability was made", async () => {
  const tenant = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  const work = () => void (seen.push(tenant.getStore()), tenant.enterWith("of a job"));
  const { settle } = tenant.run("of the start", () => open(work));
  for (const name of ["a", "b"]) await tenant.run(name, settle);
  expect(seen).toEqual(["of the start", "of the start"]);
});

describe("the slots of a worker", () => {
  async function slotsOf(options: object, ofManifest: number) {
    const { host, link } = open(() => 1, { json: "mail", ...options });
    link.concurrency = ofManifest;
    await new Promise(setImmediate);
    return { link, slots: link.credit, warnings: host.warnings.map(({ code }) => code) };
  }

  test("are those of its manifest, also after a change", async () => {
    const { link, ...first } = await slotsOf({}, 8);
    expect(first).toEqual({ slots: 8, warnings: [] });
    link.send({ case: "concurrency", value: 20 });
    await new Promise(setImmediate);
    expect(link.credit).toBe(20);
  });

  test("can be lowered in the code, and what has no effect there warns", async () => {
    const warnings = ["OPTION_IGNORED"];
    expect(await slotsOf({ concurrency: 2 }, 8)).toMatchObject({ slots: 2, warnings: [] });
    expect(await slotsOf({ concurrency: 20 }, 8)).toMatchObject({ slots: 8, warnings });
    expect(await slotsOf({ maxDemands: 2 }, 8)).toMatchObject({ slots: 8, warnings });
  });
});

test("a new Capability replaces the older one of its name, which finishes its job", async () => {
  const finished = Promise.withResolvers<string>();
  const { host, link, deliver } = open(() => finished.promise);
  await deliver();
  host.run(() => [new Capability("other", () => 1), new Capability("mail", () => "new")]);
  finished.resolve("old");
  while (!link.closed) await new Promise(setImmediate);
  expect(link.settled).toMatchObject([{ case: "complete" }]);
  expect(host.capabilityEndpoints.map(({ closed }) => closed)).toEqual([true, false, false]);
  expect(host.warnings).toMatchObject([{ code: "CAPABILITY_REPLACED" }]);
});

const cycle: Record<string, unknown> = {};
cycle["self"] = cycle;
const texts = { request: Text, response: Text };

test.each([
  [{ id: 1n }, undefined, "BigInt"],
  [cycle, undefined, "circular"],
  [create(BytesValueSchema), texts, "BytesValue"],
  ["done", texts, "string"],
])(
  "a result that cannot be encoded is dead at once, with the reason (%#)",
  async (result, options, reason) => {
    const { settle, host } = open(() => result, options);
    const message = expect.stringContaining(reason);
    expect(await settle()).toMatchObject({
      case: "reject",
      value: { code: "INVALID_PAYLOAD", message },
    });
    expect(host.warnings).toMatchObject([{ message }]);
  },
);

test("any callable does the work, and a generator, which would not, is refused", async () => {
  const double = async (job: number) => 2 * job;
  const callables = [double.bind(null), new Proxy(double, {}), (it: number) => double(it), () => 2];
  for (const work of callables) {
    expect(await open(work).settle()).toEqual({ case: "complete", value: Buffer.from("2") });
  }
  expect(() => open(async function* () {})).toThrow(/generator/);
});

test("a thrown value that cannot even be inspected fails its attempt", async () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  expect(await open(() => Promise.reject(proxy as Error)).settle()).toMatchObject({ case: "fail" });
});

test.each([{ concurency: 2 }, { middleware: [] }, { exitWhenStuckMs: -1 }])(
  "a wrong option is refused by its name: %o",
  (option) => {
    expect(() => open(() => 1, { json: "mail", ...option })).toThrow(Object.keys(option)[0]);
  },
);

test("a middleware runs around each attempt, and decides how it ends", async () => {
  const steps: string[] = [];
  const middleware = async (job: number, context: { id: string }, next: () => Promise<number>) => {
    steps.push(`before ${context.id}`);
    const result = await next().catch(() => Promise.reject(new RejectError("MAPPED", "")));
    return result + job;
  };
  const work = vi.fn(() => steps.push("work"));
  const { settle } = open(work, { json: "mail", middleware });
  expect(await settle()).toEqual({ case: "complete", value: Buffer.from("3") });
  work.mockImplementation(() => JSON.parse("{"));
  expect(await settle()).toMatchObject({ case: "reject", value: { code: "MAPPED" } });
  expect(steps).toEqual(["before t1", "work", "before t2"]);
});

describe("functions that ignore their signal", () => {
  async function stuck(options: object) {
    const exit = vi.spyOn(process, "exit").mockImplementation(() => undefined as never);
    onTestFinished(() => exit.mockRestore());
    const ends: (() => void)[] = [];
    const work = () => new Promise<void>((resolve) => ends.push(resolve));
    const opened = open(work, { json: "mail", concurrency: 2, ...options });
    const hang = async () => {
      opened.link.send({ case: "cancellation", value: { delivery: await opened.deliver() } });
    };
    const exitsWithin = async (durationMs: number) => {
      await vi.advanceTimersByTimeAsync(durationMs);
      await new Promise(setImmediate);
      return exit.mock.calls.flat();
    };
    await hang();
    await hang();
    return { ...opened, ends, hang, exitsWithin };
  }

  test("cause a warning each, and no exit without the option", async () => {
    const { host, ends, exitsWithin } = await stuck({});
    ends[0]?.();
    expect(await exitsWithin(3_600_000)).toEqual([]);
    expect(host.warnings).toEqual([
      { code: "ATTEMPT_STUCK", message: expect.stringContaining("t2") },
    ]);
  });

  test("end the process once they have held all slots for exitWhenStuckMs", async () => {
    const { ends, hang, exitsWithin } = await stuck({ exitWhenStuckMs: 60_000 });
    expect(await exitsWithin(59_000)).toEqual([]);
    ends[0]?.();
    expect(await exitsWithin(120_000)).toEqual([]);
    await hang();
    expect(await exitsWithin(60_000)).toEqual([1]);
  });

  test("do not end a process that is closing the Capability", async () => {
    const { capability, exitsWithin } = await stuck({ exitWhenStuckMs: 1_000 });
    void capability.close();
    expect(await exitsWithin(60_000)).toEqual([]);
  });
});
