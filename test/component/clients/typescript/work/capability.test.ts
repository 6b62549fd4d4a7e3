import { create, toBinary } from "@bufbuild/protobuf";
import {
  type StringValue,
  StringValueSchema as Text,
  UInt32ValueSchema as Count,
} from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import {
  Capability,
  RejectError,
  RetryableError,
} from "../../../../../clients/typescript/index.ts";
import type { CapabilityFunction } from "../../../../../clients/typescript/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import {
  FakeHost,
  type FakeCapabilityEndpoint,
} from "../../../../unit/clients/typescript/work/fake-work-backend.ts";

function bytes(value: string): Uint8Array {
  return toBinary(Text, create(Text, { value }));
}

function open(work: CapabilityFunction<StringValue, StringValue>, concurrency = 1) {
  const host = new FakeHost();
  const capability = host.run(
    () => new Capability({ request: Text, response: Text, concurrency }, work),
  );
  return { host, capability, link: host.capabilityEndpoints[0] as FakeCapabilityEndpoint };
}

/** Does one job with a function. @returns how it was settled. */
async function ends(work: CapabilityFunction<StringValue, StringValue>, request = bytes("a")) {
  const opened = open(work);
  await opened.link.deliver(request);
  await eventually(() => expect(opened.link.settled).toHaveLength(1));
  return { ...opened, settlement: opened.link.settled[0] };
}

describe("an attempt", () => {
  test("fails as retryable when the function throws an ordinary error", async () => {
    const { settlement, host } = await ends(() => {
      throw new TypeError("x is undefined");
    });
    const error = { code: "TypeError", message: "x is undefined", retryable: true, details: "" };
    expect(settlement).toMatchObject({ case: "fail", value: { error } });
    expect(host.warnings).toMatchObject([{ code: "ATTEMPT_FAILED" }]);
  });

  test("is rejected when the function throws a RejectError", async () => {
    const { settlement, host } = await ends(() => {
      throw new RejectError("NOT_AN_IMAGE", "It is text.", { details: { head: "hello" } });
    });
    const error = { code: "NOT_AN_IMAGE", message: "It is text.", retryable: false };
    expect(settlement).toMatchObject({
      case: "reject",
      value: { ...error, details: '{"head":"hello"}' },
    });
    expect(host.warnings).toEqual([]);
  });

  test("fails with the given delay when the function throws a RetryableError", async () => {
    const { settlement } = await ends(() => {
      throw new RetryableError("BUSY", "Later.", { delayMs: 500 });
    });
    expect(settlement).toMatchObject({
      case: "fail",
      value: { delayMs: 500, error: { code: "BUSY" } },
    });
  });

  test("is rejected when the result does not match the response type", async () => {
    const host = new FakeHost();
    const work = () => ({ value: -1 });
    await using capability = host.run(
      () => new Capability({ request: Text, response: Count }, work),
    );
    const [link] = host.capabilityEndpoints;
    await link?.deliver(bytes("a"));
    await eventually(() => expect(link?.settled).toHaveLength(1));
    const error = { code: "INVALID_PAYLOAD", message: expect.stringContaining("value") };
    expect(link?.settled[0]).toMatchObject({ case: "reject", value: error });
    expect(capability.name).toBe("string-value");
  });

  test("fails when the job cannot be decoded, with only one warning", async () => {
    const { settlement, link, host } = await ends(
      () => {
        throw new Error("called");
      },
      new Uint8Array([0xff]),
    );
    const error = { code: "CONTRACT_MISMATCH", retryable: true };
    expect(settlement).toMatchObject({ case: "fail", value: { error } });
    await link.deliver(new Uint8Array([0xff]));
    await eventually(() => expect(link.settled).toHaveLength(2));
    expect(host.warnings).toMatchObject([{ code: "CONTRACT_MISMATCH" }]);
  });

  test("is rejected when the result is too large", async () => {
    const { settlement } = await ends(() => ({ value: "x".repeat(16 * 2 ** 20) }));
    expect(settlement).toMatchObject({ case: "reject", value: { code: "PAYLOAD_TOO_LARGE" } });
  });
});

describe("the slots of a Capability", () => {
  test("grant credit for exactly as many jobs as there are free slots", async () => {
    const done = Promise.withResolvers<StringValue>();
    const { link } = open(() => done.promise, 3);
    await link.deliver(bytes("a"));
    await link.deliver(bytes("b"));
    expect(link.credit).toBe(1);
    done.resolve(create(Text));
    await eventually(() => expect(link.credit).toBe(3));
  });

  test("stay occupied after a disconnect until their functions return", async () => {
    const done = Promise.withResolvers<StringValue>();
    const { link } = open(() => done.promise, 3);
    await link.deliver(bytes("a"));
    link.disconnect();
    await eventually(() => expect([link.streams, link.credit]).toEqual([2, 2]));
    done.resolve(create(Text));
    await eventually(() => expect(link.credit).toBe(3));
    expect(link.settled).toEqual([]);
  });
});

describe("a cancellation", () => {
  test("aborts the signal, and the resulting error releases the job instead of failing it", async () => {
    const { link, host } = open(async (_job, { signal }) => {
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      throw signal.reason;
    });
    const delivery = await link.deliver(bytes("a"));
    link.send({ case: "cancellation", value: { delivery } });
    await eventually(() => expect(link.credit).toBe(1));
    expect(link.settled).toMatchObject([{ case: "release" }]);
    expect(host.warnings).toEqual([]);
  });

  test("leaves the slot occupied until the function returns, and its result is still sent", async () => {
    const done = Promise.withResolvers<void>();
    const { link } = open(async (_job, context) => {
      await done.promise;
      return { value: String(context.signal.aborted) };
    });
    const delivery = await link.deliver(bytes("a"));
    link.send({ case: "cancellation", value: { delivery } });
    await new Promise(setImmediate);
    expect([link.settled, link.credit]).toEqual([[], 0]);
    done.resolve();
    await eventually(() =>
      expect(link.settled).toEqual([{ case: "complete", value: bytes("true") }]),
    );
  });
});

test("a settlement that the sidecar refuses is reported with its id", async () => {
  const { link, host } = await ends((job) => job);
  link.send({ case: "refused", value: { id: "t1", refusal: { code: "STALE_LEASE" } } });
  expect(host.warnings).toMatchObject([
    { code: "RESULT_LOST", message: expect.stringContaining("t1") },
  ]);
});

describe("Capability.close", () => {
  test("accepts no more jobs and lets running ones finish", async () => {
    const done = Promise.withResolvers<StringValue>();
    const { capability, link, host } = open(() => done.promise);
    await link.deliver(bytes("a"));
    const closing = capability.close();
    done.resolve(create(Text));
    await closing;
    expect(link.settled).toMatchObject([{ case: "complete" }]);
    expect([link.closed, link.credit, host.isOpen]).toEqual([true, 0, false]);
  });

  test("releases running and late jobs after the grace period, and aborts their signals", async () => {
    const signals: AbortSignal[] = [];
    const { capability, link } = open((_job, { signal }) => {
      signals.push(signal);
      return new Promise(() => undefined);
    }, 2);
    link.autoDrain = false;
    await link.deliver(bytes("a"));
    const closing = capability.close({ graceMs: 0 });
    await eventually(() => expect(link.settled).toHaveLength(1));
    await link.deliver(bytes("b"));
    link.send({ case: "drained", value: {} });
    await closing;
    expect(link.settled).toMatchObject([{ case: "release" }, { case: "release" }]);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  });
});
