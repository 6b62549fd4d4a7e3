import { describe, expect, it } from "vitest";
import { PendingCalls, type NoReply } from "../../../../../sidecar/work/host/pending-calls.ts";

type Reply = { readonly kind: "reply"; readonly text: string };

const reply = (text: string): Reply => ({ kind: "reply", text });

/** Calls that write down what they are answered. */
function rig() {
  const calls = new PendingCalls<Reply>();
  const answers: (Reply | NoReply)[] = [];
  const answer = (given: Reply | NoReply): void => {
    answers.push(given);
  };
  const abort = new AbortController();
  const gone: number[] = [];
  const caller = { signal: abort.signal, onAbort: (call: number) => void gone.push(call) };
  return { calls, answers, answer, abort, gone, caller };
}

describe("PendingCalls", () => {
  it("hands each reply to its caller, once", () => {
    const { calls, answers, answer } = rig();
    const one = calls.open(answer);
    const two = calls.open(answer);
    expect(one).not.toBe(two);
    expect(calls.resolve(two, reply("second"))).toBe(true);
    expect(calls.resolve(one, reply("first"))).toBe(true);
    expect(calls.resolve(one, reply("again"))).toBe(false);
    expect(answers).toEqual([reply("second"), reply("first")]);
  });

  it("resolves an aborted call as gone, and notifies the engine", () => {
    const { calls, answers, answer, abort, gone, caller } = rig();
    const call = calls.open(answer, caller);
    abort.abort();
    expect(answers).toEqual([{ kind: "gone" }]);
    expect(gone).toEqual([call]);
    expect(calls.resolve(call, reply("late"))).toBe(false);
  });

  it("ends an already aborted call only after the engine has received it", async () => {
    const { calls, answers, answer, abort, gone, caller } = rig();
    abort.abort();
    const call = calls.open(answer, caller);
    expect([answers, gone]).toEqual([[], []]);
    await Promise.resolve();
    expect([answers, gone]).toEqual([[{ kind: "gone" }], [call]]);
  });

  it("does not notify the engine of an abort after the reply", () => {
    const { calls, answers, answer, abort, gone, caller } = rig();
    const call = calls.open(answer, caller);
    calls.resolve(call, reply("in time"));
    abort.abort();
    expect(answers).toEqual([reply("in time")]);
    expect(gone).toEqual([]);
  });

  it("ends every open call when it closes", () => {
    const { calls, answers, answer } = rig();
    calls.open(answer);
    calls.closeAll();
    expect(answers).toEqual([{ kind: "gone" }]);
    calls.open(answer);
    expect(answers).toEqual([{ kind: "gone" }, { kind: "gone" }]);
  });
});
