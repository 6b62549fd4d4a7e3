/** Tests the encoding of job ids and lease tokens, and the responses to calls with a job id. */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  LeaseTokenSchema,
  JobIdSchema,
} from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import {
  leaseRefusal,
  JobIdIssuer,
  LeaseTokenWriter,
  parseLeaseToken,
  isJobId,
  parseJobId,
} from "../../../../../sidecar/work/core/job-id.ts";
import { rigIdIssuer } from "../../../../support/demand-rig.ts";

const nodeId = fc.stringMatching(/^[-A-Za-z0-9.]{1,63}$/);
const demandName = fc.stringMatching(/^[-a-z0-9]{1,63}$/);
const incarnation = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const sequence = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const delivery = fc.integer({ min: 1, max: 2 ** 32 - 1 });

type JobIdMessage = ReturnType<typeof messageOf>;

function messageOf(id: string) {
  return fromBinary(JobIdSchema, Buffer.from(id, "base64url"));
}

/** The generated codec's bytes, with the Demand first. */
function textOf({ demand, ...rest }: JobIdMessage): string {
  const parts = [create(JobIdSchema, { demand }), { ...rest, demand: "" }];
  return Buffer.concat(parts.map((it) => toBinary(JobIdSchema, it))).toString("base64url");
}

test("a job id is base64url of work.v1.JobId, equal to the generated codec's", async () => {
  await fc.assert(
    fc.property(nodeId, incarnation, sequence, demandName, (id, start, number, demand) => {
      const text = rigIdIssuer(id, start).of(demand).write(number);
      const message = messageOf(text);
      expect(message).toMatchObject({ incarnation: BigInt(start), sequence: BigInt(number) });
      expect(textOf(message)).toBe(text);
      expect(parseJobId(text)).toEqual({
        demand,
        nodeId: id,
        incarnation: start,
        sequence: number,
      });
    }),
  );
});

test("a lease token is the job id, a dot and base64url of work.v1.LeaseToken", async () => {
  await fc.assert(
    fc.property(nodeId, incarnation, sequence, delivery, (id, start, number, count) => {
      const jobId = rigIdIssuer(id, start).write(number);
      const text = new LeaseTokenWriter(7).write(jobId, count) ?? "";
      const message = create(LeaseTokenSchema, { delivery: count, workerIncarnation: 7n });
      const tail = Buffer.from(toBinary(LeaseTokenSchema, message)).toString("base64url");
      expect(text).toBe(`${jobId}.${tail}`);
      expect(parseLeaseToken(text)).toMatchObject({ delivery: count, workerIncarnation: 7 });
    }),
  );
});

test("parsing an arbitrary string as a job id or lease token never throws", async () => {
  await fc.assert(
    fc.property(
      fc.oneof(fc.string(), fc.base64String(), fc.stringMatching(/^[-_A-Za-z0-9]*$/)),
      (text) => {
        const id = parseJobId(text);
        if (id !== undefined) expect(id.sequence).toBeGreaterThan(0);
        parseLeaseToken(text);
        new LeaseTokenWriter(1).write(text, 1);
      },
    ),
  );
});

/** What the node web-0 in its start 5 answers about a text: the sequence or a code. */
function answerTo(text: string): unknown {
  const result = rigIdIssuer("web-0", 5).resolve(text);
  return result.ok ? result.value : result.refusal.code;
}

describe("checking a job id", () => {
  test.each([
    ["one of ours", "web-0", 5, 10],
    ["another node's", "web-1", 5, "QUEUE_LOST"],
    ["of an earlier start", "web-0", 4, "QUEUE_LOST"],
    ["of a later start", "web-0", 6, "UNKNOWN_JOB"],
  ])("gives the expected result for this job id: %s", (...[, id, start, answer]) => {
    expect(answerTo(rigIdIssuer(id, start).write(10))).toBe(answer);
  });

  test.each(["", "?", "AAAAA", "a".repeat(300), "CgV3ZWItMB"])(
    "refuses %j as not a job id",
    (text) => {
      expect(answerTo(text)).toBe("UNKNOWN_JOB");
    },
  );

  test("requires zero padding bits, so that two strings never name one job id", () => {
    const text = rigIdIssuer("web-0", 5).write(1);
    const swapped = `${text.slice(0, -1)}${String.fromCharCode(text.charCodeAt(text.length - 1) + 1)}`;
    expect(answerTo(swapped)).toBe("UNKNOWN_JOB");
  });
});

describe("a forged id", () => {
  const own = messageOf(rigIdIssuer("web-0", 5).write(10));

  test.each<[string, Partial<JobIdMessage>]>([
    ["by counting down", { sequence: 9n }],
    ["by counting up", { sequence: 11n }],
    ["without a MAC", { sequence: 9n, mac: 0n }],
    ["with a MAC that is off by one bit", { mac: own.mac ^ 1n }],
  ])("is refused if made from a valid one %s", (_how, change) => {
    expect(answerTo(textOf(own))).toBe(10);
    expect(answerTo(textOf({ ...own, ...change }))).toBe("UNKNOWN_JOB");
  });

  test("is refused if signed with another incarnation's key", () => {
    const guessed = new JobIdIssuer(
      { nodeId: "web-0", incarnation: 5 },
      new Uint8Array(16).fill(1),
    );
    expect(answerTo(guessed.write(9))).toBe("UNKNOWN_JOB");
  });
});

test("a lease token of an earlier incarnation is stale, and any other string is unknown", () => {
  const id = rigIdIssuer("web-0", 1).write(1);
  expect(leaseRefusal(new LeaseTokenWriter(1).write(id, 1) ?? "").code).toBe("STALE_LEASE");
  expect(leaseRefusal("nonsense").code).toBe("UNKNOWN_LEASE");
  expect(leaseRefusal(id).code).toBe("UNKNOWN_LEASE");
  expect(leaseRefusal(`${id}.`).code).toBe("UNKNOWN_LEASE");
  expect(leaseRefusal(`${id}.AAAA`).code).toBe("UNKNOWN_LEASE");
});

test("the quick check agrees with the parser, whichever byte of a job id is changed", () => {
  const self = { nodeId: "web-0", incarnation: 1_700_000_000_000 };
  const bytes = Buffer.from(
    new JobIdIssuer(self, new Uint8Array(16), "echo").write(300),
    "base64url",
  );
  const changed = [...bytes.keys()].flatMap((at) => [
    bytes.subarray(0, at),
    ...Array.from({ length: 256 }, (_, byte) => Buffer.from(bytes.with(at, byte))),
  ]);
  const texts = changed.map((it) => it.toString("base64url"));
  expect(texts.filter(isJobId)).toEqual(texts.filter((it) => parseJobId(it) !== undefined));
  for (const text of texts.filter(isJobId)) {
    const message = messageOf(text);
    expect(parseJobId(text)).toEqual({
      demand: message.demand,
      nodeId: message.nodeId,
      incarnation: Number(message.incarnation),
      sequence: Number(message.sequence),
    });
  }
});
