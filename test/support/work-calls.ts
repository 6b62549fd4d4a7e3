/** A node's service, with a short method for each call. */
import type { BatchCall } from "../../proto/gen/spillway/app/v1/work_pb.ts";
import { createWorkService } from "../../sidecar/work/create-work-service.ts";
import type { Node } from "../../sidecar/work/node.ts";
import type { Bulk, JobsQuery } from "../../sidecar/work/service/work-service.ts";
import { bulkCall, listCall } from "../../sidecar/work/wire/call-messages.ts";

export type TestWork = ReturnType<typeof testWork>;

export function testWork(node: Node) {
  const work = createWorkService(node);
  return {
    ...work,
    job: (value: string) => work.call({ case: "lookup", value }),
    waitForJob: (value: string, waitMs: number, signal?: AbortSignal) =>
      work.call({ case: "lookup", value, waitMs, signal }),
    explain: (value: string) => work.call({ case: "explain", value }),
    cancel: (value: string) => work.call({ case: "cancel", value }),
    redrive: (value: string) => work.call({ case: "redrive", value }),
    jobs: (demand: string, query: JobsQuery) => work.call(listCall(demand, query)),
    bulk: (demand: string, bulk: Bulk) => work.call(bulkCall(demand, bulk)),
    batch: (demand: string, value: BatchCall) => work.call({ demand, case: "batch", value }),
    setPaused: (demand: string, value: boolean) => work.call({ demand, case: "setPaused", value }),
    resumeTenant: (demand: string, name: string) =>
      work.call({
        demand,
        case: "changeTenant",
        value: {
          $typeName: "spillway.app.v1.ChangeTenant",
          name,
          kind: { case: "resume", value: true },
        },
      }),
  };
}
