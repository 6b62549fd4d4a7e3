/** Races the write of a reserved key against the revocation of its tag. */
import { partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import type { Call } from "../../../sidecar/sessions/protocol/messages.ts";
import type { RouterResult } from "../../../sidecar/sessions/protocol/router.ts";
import type { Front } from "./front.ts";
import type { Simulation } from "./relief-pods.ts";

const raceMs = 1_000;

/** Starts a race every second, each with a new key, because a used key cannot be reserved. */
export function raceReservations(simulation: Simulation, fronts: readonly Front[]): void {
  const { world, random, partitions, fail } = simulation;
  const soon = (call: Call, onResult: (result: RouterResult) => void): void =>
    void world.after(random.pick([3, 300]) * random.next(), () =>
      random.pick(fronts).call(call, onResult),
    );
  const race = (key: string): void => {
    const tag = key;
    const tags = [key];
    const read = (): void =>
      soon({ type: "read", key }, ({ type }) => {
        if (type === "session") fail("reservation", `${key} has outlived its revocation`);
      });
    let isRevoked = false;
    const onRevoked = (): void => {
      isRevoked = true;
      read();
    };
    const session = { value: Buffer.from(key), tags };
    soon({ type: "write", key, session, ifReserved: true }, () => isRevoked && read());
    soon({ type: "search", tag }, (result) => {
      if (result.type !== "keys") return;
      if (!result.keys.includes(key)) fail("reservation", `${key} is reserved, but not listed`);
      const end = { type: "end", key, revokes: false, ifTagged: tag } as const;
      soon(end, ({ type }) => type === "ended" && onRevoked());
    });
  };
  let index = 0;
  const reserve = (): void => {
    world.after(raceMs, reserve);
    do index += 1;
    while (!partitions.includes(partitionOf(`reserved-${index}`)));
    const key = `reserved-${index}`;
    soon({ type: "reserve", key, tags: [key] }, ({ type }) => type === "ended" && race(key));
  };
  reserve();
}
