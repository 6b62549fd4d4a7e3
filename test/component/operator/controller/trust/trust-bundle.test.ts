import { expect, test } from "vitest";
import { TrustBundle, type TrustTarget } from "../../../../../operator/controller/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { runtimeRig } from "../../runtime-rig.ts";

/** A place that keeps what it is given, and fails as often as it is told. */
class NotedPlace implements TrustTarget {
  readonly name: string;
  readonly kept: string[] = [];
  failures = 0;

  constructor(name: string) {
    this.name = name;
  }

  async publish(bundlePem: string): Promise<void> {
    this.failures -= 1;
    if (this.failures >= 0) throw new Error("refused");
    this.kept.push(bundlePem);
  }
}

function rig() {
  const { time, dependencies, lines } = runtimeRig();
  const bundle = { pem: "first" };
  const targets = [new NotedPlace("one"), new NotedPlace("other")] as const;
  const trust = new TrustBundle({ dependencies, targets, bundlePem: () => bundle.pem });
  const until = (condition: () => boolean): Promise<unknown> =>
    eventually(async () => {
      await time.elapse(50);
      return condition();
    });
  return { time, lines, bundle, places: targets, trust, until };
}

test("the trust bundle is published to each target at the start, and then every minute", async () => {
  const { trust, places, time } = rig();
  trust.start();
  trust.start();
  await time.elapse(59_000);
  expect(places.map(({ kept }) => kept)).toEqual([["first"], ["first"]]);
  await time.elapse(1_000);
  expect(places.map(({ kept }) => kept.length)).toEqual([2, 2]);
  await trust.stop();
});

test("a changed bundle is published at once", async () => {
  const { trust, bundle, places, until } = rig();
  trust.start();
  await until(() => places[1].kept.length === 1);
  bundle.pem = "second";
  trust.changed();
  await until(() => places.every(({ kept }) => kept.at(-1) === "second"));
  await trust.stop();
});

test("a failing target does not delay the others, and is retried", async () => {
  const { trust, places, lines, until } = rig();
  places[0].failures = 3;
  trust.start();
  await until(() => places[1].kept.length > 0);
  expect(places[0].kept).toEqual([]);
  await until(() => places[0].kept.length > 0);
  expect(lines).toEqual(
    Array(3).fill("cannot write the trust bundle into the settings of the sidecars"),
  );
  await trust.stop();
});

test("nothing is published before the start or after the stop", async () => {
  const { trust, places, time } = rig();
  trust.changed();
  await time.elapse(120_000);
  trust.start();
  await trust.stop();
  trust.changed();
  await time.elapse(120_000);
  expect(places.map(({ kept }) => kept.length)).toEqual([1, 1]);
});
