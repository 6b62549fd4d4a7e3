import { fromBinary } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { ToRelaySchema } from "../../../../../proto/gen/spillway/sessions/v1/sessions_pb.ts";
import type { LinkOwner } from "../../../../../sidecar/peers/links.ts";
import {
  RelayClient,
  type RelayClientComponents,
  type RelayClientEvents,
} from "../../../../../sidecar/sessions/sharing/relay-client.ts";
import { bytesOfAnswer } from "../../../../../sidecar/sessions/sharing/relay-messages.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

test("a burst of large writes waits in the pod and is sent in order, and reads pass it", async () => {
  const time = new FakeTime();
  const messages: Uint8Array[] = [];
  const owners: LinkOwner[] = [];
  const links = {
    open: (_nodeId: string, _service: string, owner: LinkOwner) => owners.push(owner),
    send: (_link: number, bytes: Uint8Array) => void messages.push(bytes),
  };
  const components = { links, clock: time, timers: time, random: { next: () => 0 } };
  const client = new RelayClient(
    "web",
    components as unknown as RelayClientComponents,
    {} as RelayClientEvents,
  );
  client.configure(["relief-0"]);
  await time.elapse(1);
  messages.length = 0;
  const key = new Uint8Array(24);
  const write = { case: "write", value: { key, value: new Uint8Array(500_000) } } as const;
  for (let n = 0; n < 4; n++) client.call(write, () => undefined);
  client.call({ case: "read", value: key }, () => undefined);
  const sent = () => messages.map((bytes) => fromBinary(ToRelaySchema, bytes).call);
  expect(sent()).toEqual([1n, 2n, 5n]);
  for (const call of [1n, 2n])
    owners[0]?.onMessage(1, bytesOfAnswer(call, { case: "session", value: {} }));
  await vi.waitFor(() => expect(sent()).toEqual([1n, 2n, 5n, 3n, 4n]));
});
