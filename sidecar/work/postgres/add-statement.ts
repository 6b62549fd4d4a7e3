/** Converts adds into the arguments of sql/adds.sql. */
import type { AddOptions } from "../core/add-options.ts";
import { type Arguments, type Form, selectOf } from "./shared-calls.ts";

export interface RowAdd {
  readonly request: Uint8Array;
  readonly options: AddOptions;
  readonly contractTag: number;
  /** Only with an idempotency key. */
  readonly digest?: string | undefined;
  readonly receipt?: string;
}

export interface Inserted {
  readonly row_id: number | null;
  readonly secret: Buffer | null;
  readonly state: string;
}

export interface DemandAdds {
  readonly id: number;
  readonly adds: readonly RowAdd[];
  readonly isCareful: boolean;
}

export const addsForm: Form<DemandAdds, Inserted[], Inserted> = {
  idOf: ({ id }) => id,
  queryOf(calls, lock_ms) {
    const named = {
      demand_ids: calls.map(({ id }) => id),
      ...addArguments(calls.map(({ adds }) => adds)),
      is_careful: calls.some(({ isCareful }) => isCareful),
      lock_ms,
    };
    return selectOf("add_all", named, "*");
  },
  resultOf(rows, index, calls) {
    const addsOf = (count: number): number =>
      calls.slice(0, count).reduce((sum, { adds }) => sum + adds.length, 0);
    return rows.slice(addsOf(index), addsOf(index + 1));
  },
};

/** @param byDemand has the adds of each Demand. */
export function addArguments(byDemand: readonly (readonly RowAdd[])[]): Arguments {
  let end = 1;
  const described = byDemand.flatMap((adds, at) =>
    adds.map(({ request: { length }, options: message, contractTag, receipt, digest }) => {
      const { $typeName: _, ...options } = message;
      return { at, start: (end += length) - length, length, contractTag, receipt, digest, options };
    }),
  );
  const requests = Buffer.concat(byDemand.flat().map(({ request }) => request));
  return { adds: JSON.stringify(described), requests };
}
