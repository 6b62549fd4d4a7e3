import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Demand } from "../../../../../clients/typescript/index.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { type FakeDemandEndpoint, FakeHost } from "../../../../support/fake-work-backend.ts";

const tick = () => new Promise(setImmediate);
const result = { case: "result", value: Buffer.from("7") } as const;

function open() {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const host = new FakeHost();
  const demand = new Demand({ json: "mail" }, host);
  demand.announce();
  const link = host.demandEndpoints[0] as FakeDemandEndpoint;
  const reconnect = async () => {
    // Without jitter there is no backoff.
    const random = vi.spyOn(Math, "random").mockReturnValue(0);
    link.disconnect();
    while (link.streams < 2) await tick();
    random.mockRestore();
    await tick();
  };
  return { demand, link, reconnect };
}

/**
 * Collects garbage, lets its finalizers run, and collects what they have released. V8 runs one
 * registry in each task, in the order in which they got garbage. So every finalizer of the first
 * collection has run when one of the second has.
 */
async function collect(): Promise<void> {
  await tick();
  for (let round = 0; round < 3; round++) {
    const finalized = newGarbage();
    collectGarbage();
    await finalized;
  }
}

const finalizers = new FinalizationRegistry<() => void>((resolve) => resolve());
const newGarbage = () => new Promise<void>((resolve) => finalizers.register({}, resolve));

test.each([{ delay: 5 }, { uniqueKey: 5 }, { deadlineMs: "5s" }])(
  "a wrong option of an add is refused by its name: %o",
  (option) => {
    const { demand } = open();
    expect(() => demand.addWorkItem({}, option as never)).toThrow(Object.keys(option)[0]);
  },
);

describe("a ticket that the program has dropped", () => {
  test("holds no memory, unless its outcome is awaited or its cancel retained", async () => {
    const { demand, link, reconnect } = open();
    const add = (request = {}) => ({ request, id: demand.addWorkItem(request).id });
    const dropped = Object.values(add()).map((it) => new WeakRef(it));
    const awaited = { ...demand.addWorkItem({}) }.outcome.then(({ kind }) => kind);
    const cancel = Reflect.get(demand.addWorkItem({}), "cancel");
    await collect();
    expect(dropped.map((it) => it.deref())).toEqual([undefined, undefined]);
    await reconnect();
    expect(link.watched).toEqual(["ticket-2", "ticket-3"]);
    link.sendOutcome("ticket-2", result);
    cancel();
    expect(await awaited).toBe("result");
    expect(link.cancelled).toEqual(["ticket-3"]);
  });

  test("is still waited for by close, because a queue in the program would lose its item", async () => {
    const { demand, link } = open();
    demand.addWorkItem({});
    await collect();
    const closed = demand.close();
    await tick();
    expect(link.closed).toBe(false);
    link.sendOutcome("ticket-1", result);
    await closed;
  });

  test("still reaches the handler", async () => {
    const { demand, link } = open();
    const handler = vi.fn();
    demand.handler(handler).addWorkItem({ to: "ann" });
    await collect();
    link.sendOutcome("ticket-1", result);
    expect(handler.mock.calls).toMatchObject([[{ to: "ann" }, { result: 7 }, {}]]);
  });
});

describe("lookups", () => {
  test("stay within the stream's limit, and are sent again after a reconnect", async () => {
    const { demand, link, reconnect } = open();
    const found = Promise.all(Array.from({ length: 33 }, (_, at) => demand.lookup(`t${at}`)));
    await tick();
    expect(link.lookups.splice(0)).toHaveLength(32);
    await reconnect();
    for (const { number } of link.lookups) {
      link.send({
        case: "lookedUp",
        value: { number, kind: { case: "item", value: { state: "leased" } } },
      });
      await tick();
    }
    expect((await found).map((it) => it?.state)).toEqual(Array(33).fill("leased"));
  });

  test("fail if the sidecar does not respond, and after close", async () => {
    const { demand } = open();
    const codeOf = () => demand.lookup("t").catch(({ refusal }) => refusal.code);
    const unanswered = codeOf();
    await vi.advanceTimersByTimeAsync(20_000);
    const pending = codeOf();
    await demand.close();
    const codes = await Promise.all([unanswered, pending, codeOf()]);
    expect(codes).toEqual(["SIDECAR_UNREACHABLE", "DEMAND_CLOSED", "DEMAND_CLOSED"]);
  });
});
