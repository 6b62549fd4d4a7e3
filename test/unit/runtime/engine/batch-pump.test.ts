import { describe, expect, it } from "vitest";
import { type BatchEngine, BatchPump } from "../../../../runtime/engine/batch-pump.ts";
import { FakeClock } from "../../../support/fake-clock.ts";

/** Says at the end of a turn what came in it; fails at `bad`. */
class Echo implements BatchEngine<string, string> {
  deadlineMs = Infinity;
  #turn: string[] | undefined;

  begin(): void {
    if (this.#turn !== undefined) throw new Error("entered twice");
    this.deadlineMs = Infinity;
    this.#turn = [];
  }

  take(input: string): void {
    if (input === "bad") throw new Error("no");
    this.#turn?.push(input);
  }

  finish(): readonly string[] {
    const turn = this.#turn ?? [];
    this.#turn = undefined;
    return turn.length > 0 ? [turn.join("+")] : ["tick"];
  }

  nextDeadlineMs(): number {
    return this.deadlineMs;
  }
}

function rig(perform: (effect: string) => void = () => undefined) {
  const clock = new FakeClock();
  const engine = new Echo();
  const timers: { fire: () => void }[] = [];
  const turns: (() => void)[] = [];
  const seen: string[] = [];
  const failures: (string | undefined)[] = [];
  const waiting: boolean[] = [];
  const pump = new BatchPump<string, string>(engine, {
    clock,
    maxInputs: 32,
    timers: {
      after: (_delayMs, fire) => {
        const timer = { fire };
        timers.push(timer);
        return () => timers.splice(timers.indexOf(timer), 1);
      },
    },
    afterTick: (callback) => turns.push(callback),
    perform: (effect) => {
      seen.push(effect);
      perform(effect);
    },
    flush: () => {
      seen.push("flush");
      perform("flush");
    },
    onFailure: (_error, input) => failures.push(input),
    onWaiting: (waits) => waiting.push(waits),
  });
  const endTurn = (): void => {
    for (const turn of turns.splice(0)) turn();
  };
  return { clock, engine, timers, turns, seen, failures, waiting, pump, endTurn };
}

describe("BatchPump", () => {
  it("passes all inputs of a tick to the engine in one batch", () => {
    const { pump, seen, turns, endTurn } = rig();
    pump.later("a");
    pump.later("b");
    expect(seen).toEqual([]);
    expect(turns).toHaveLength(1);
    endTurn();
    expect(seen).toEqual(["a+b"]);
  });

  it("processes many inputs in linear time", () => {
    const { pump, endTurn, seen } = rig();
    // Quadratic time would be many minutes, and the test would time out.
    for (let input = 0; input < 2_000_000; input += 1) pump.later("a");
    endTurn();
    expect(seen.filter((it) => it !== "flush")).toHaveLength(2_000_000 / 32);
  });

  it("processes an urgent input at once, along with those queued before it", () => {
    const { pump, seen, endTurn } = rig();
    pump.later("a");
    pump.handle("b");
    expect(seen).toEqual(["a+b"]);
    endTurn();
    expect(seen).toEqual(["a+b"]);
  });

  it("processes inputs caused by effects in a separate batch after those effects", () => {
    const { pump, seen } = rig((effect) => {
      if (effect !== "a") return;
      pump.later("b");
      pump.handle("c");
    });
    pump.handle("a");
    expect(seen).toEqual(["a", "flush", "b+c"]);
  });

  it("runs an empty batch at the engine's deadline", () => {
    const { pump, seen, engine, clock, timers } = rig(() => undefined);
    const deadlineMs = clock.nowMs() + 50;
    engine.finish = () => {
      engine.deadlineMs = clock.nowMs() < deadlineMs ? deadlineMs : Infinity;
      return Echo.prototype.finish.call(engine);
    };
    pump.handle("a");
    expect(timers).toHaveLength(1);
    clock.advance(50);
    timers[0]?.fire();
    expect(seen).toEqual(["a", "tick"]);
    expect(timers).toHaveLength(0);
  });

  it("splits many inputs into batches, and flushes output between them", () => {
    const { pump, seen, endTurn } = rig();
    const inputs = Array.from({ length: 70 }, (_, index) => String(index));
    for (const input of inputs) pump.later(input);
    endTurn();
    expect(seen).toEqual([
      inputs.slice(0, 32).join("+"),
      "flush",
      inputs.slice(32, 64).join("+"),
      "flush",
      inputs.slice(64).join("+"),
    ]);
  });

  it("yields to the event loop between slow inputs, and keeps their order", () => {
    const { pump, seen, engine, clock, timers, waiting, endTurn } = rig();
    engine.take = (input) => {
      clock.advance(30);
      Echo.prototype.take.call(engine, input);
    };
    for (const input of ["a", "b", "c", "d", "e"]) pump.later(input);
    endTurn();
    expect(seen.splice(0)).toEqual(["a+b", "flush"]);
    pump.later("f");
    endTurn();
    expect([seen, timers.length]).toEqual([[], 1]);
    timers.splice(0)[0]?.fire();
    expect(seen.splice(0)).toEqual(["c+d", "flush"]);
    expect(waiting).toEqual([true]);
    // What cannot wait is taken with all that came before it.
    pump.handle("g");
    expect(seen).toEqual(["e+f+g"]);
    expect(waiting).toEqual([true, false]);
  });

  it("reports every input of a batch as failed when finish() throws", () => {
    const { pump, seen, engine, failures, endTurn } = rig();
    engine.finish = () => {
      throw new Error("no");
    };
    pump.later("a");
    pump.later("b");
    endTurn();
    expect(failures).toEqual(["a", "b"]);
    expect(seen).toEqual([]);
  });

  it("continues after a flush throws", () => {
    const { pump, seen, failures } = rig((effect) => {
      if (effect === "a") pump.handle("b");
      if (effect === "flush") throw new Error("no");
    });
    pump.handle("a");
    expect(seen).toEqual(["a", "flush", "b"]);
    expect(failures).toEqual([undefined]);
  });

  it("recovers when the failure handler itself throws", () => {
    const { pump, seen, failures } = rig();
    const push = failures.push.bind(failures);
    failures.push = () => {
      throw new Error("no log");
    };
    expect(() => {
      pump.handle("bad");
    }).toThrow("no log");
    failures.push = push;
    pump.handle("a");
    expect(seen).toContain("a");
  });

  it("still finishes a batch when begin() throws", () => {
    const { pump, seen, engine, failures } = rig();
    engine.begin = () => {
      throw new Error("no");
    };
    pump.handle("a");
    expect(failures).toEqual([undefined]);
    expect(seen).toEqual(["tick"]);
  });

  it("reports an input that throws, and continues with the next", () => {
    const { pump, seen, failures, endTurn } = rig();
    pump.later("a");
    pump.later("bad");
    pump.later("b");
    endTurn();
    expect(seen).toEqual(["a+b"]);
    expect(failures).toEqual(["bad"]);
  });

  it("continues after an effect throws", () => {
    const { pump, seen, failures } = rig((effect) => {
      if (effect === "a") throw new Error("no");
    });
    pump.handle("a");
    pump.handle("b");
    expect(seen).toEqual(["a", "b"]);
    expect(failures).toEqual([undefined]);
  });

  it("performs no effects after it is closed, even for queued inputs", () => {
    const { pump, seen, endTurn } = rig();
    pump.later("a");
    pump.close();
    pump.later("b");
    pump.handle("c");
    endTurn();
    expect(seen).toEqual([]);
  });
});
