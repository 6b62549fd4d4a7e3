/** Makes the calls of a parent at a `DemandRig`. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type Batch, BatchCallSchema } from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { WorkRefusal } from "../../../../sidecar/work/core/refusal.ts";
import type { DemandRig } from "../../../support/demand-rig.ts";
import { type AddOptions, optionsMessage } from "../../../../sidecar/work/core/add-options.ts";

export type Child = AddOptions & { readonly request?: Uint8Array };

/** @returns the batch, or the refusal. */
export function callBatch(
  rig: DemandRig,
  call: MessageInitShape<typeof BatchCallSchema>,
): Partial<Batch & WorkRefusal> {
  const reply = rig.call({ type: "batch", batch: create(BatchCallSchema, call), contractTag: 0 });
  if (reply?.kind === "batch") return reply.batch;
  if (reply?.kind === "refused") return reply.refusal;
  throw new Error(`no batch: ${JSON.stringify(reply)}`);
}

/**
 * @param children their options, or their number.
 * @param page by default it is the first and the last one.
 */
export function addPage(
  rig: DemandRig,
  id: string,
  children: number | readonly Child[],
  page: { readonly number?: number; readonly next?: string; readonly fence?: number } = {},
): ReturnType<typeof callBatch> {
  const all = typeof children === "number" ? Array<Child>(children).fill({}) : children;
  const jobs = all.map(({ request, ...options }) => ({
    request,
    options: optionsMessage(options),
  }));
  return callBatch(rig, { id, page: { ...page, jobs } });
}
