import { expect, test } from "vitest";
import {
  SignallingStream,
  type SignallingStreamOwner,
} from "../../../../../sidecar/peers/transport/signalling-stream.ts";
import { SlabPool } from "../../../../../sidecar/peers/transport/frames/slab-pool.ts";

/** A signalling stream whose bytes the test hands in. */
function stream(over: Partial<SignallingStreamOwner>) {
  const failures: unknown[] = [];
  let receive: (chunk: Uint8Array) => void = () => undefined;
  const subject = new SignallingStream({
    byteStream: {
      headroomBytes: 0,
      bufferedBytes: 0,
      write: () => undefined,
      onBytes: (listener) => (receive = listener),
      onEnd: () => undefined,
    },
    owner: {
      onActivity: () => undefined,
      onPreface: () => undefined,
      onFrame: () => true,
      onViolation: () => undefined,
      onFailure: (error) => failures.push(error),
      onStreamEnd: () => undefined,
      ...over,
    },
    slabs: new SlabPool(),
  });
  subject.listen();
  return { failures, receive: (...bytes: number[]) => receive(Uint8Array.from(bytes)) };
}

test("an exception in onPreface is reported to the owner, not thrown at the raw connection", () => {
  const bug = new Error("a bug");
  const { receive, failures } = stream({
    onPreface: () => {
      throw bug;
    },
  });
  expect(() => receive(1, 0, 0, 0, 7)).not.toThrow();
  receive(1, 0, 0, 0, 7);
  expect(failures).toEqual([bug]);
});
