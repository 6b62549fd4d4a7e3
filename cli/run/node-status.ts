/** Queries the node of a file through its operations socket. */
import { z } from "zod";
import { standaloneSockets } from "../../runtime/standalone-sockets.ts";
import {
  fetchReport,
  problem,
  type ProblemLists,
  type SidecarEndpoint,
  type StatusSections,
  toProblemLists,
  type WorkStatus,
  workStatus,
} from "../inspect/index.ts";
import { callOps, LocalError } from "../up/index.ts";
import { readNodeFile } from "./node-file.ts";
import { fetchRings } from "./ring.ts";

/** The output of `spillway status --json FILE`. Scripts rely on its shape. */
export interface NodeStatus extends Omit<WorkStatus, "problems">, ProblemLists {
  readonly node: { readonly name: string; readonly roles: readonly string[] };
  readonly peers: readonly { readonly id: string; readonly connected: boolean }[];
}

const timeoutMs = 5_000;
const readiness = z.object({ reasons: z.array(z.string()) });

/** @throws {LocalError} `NODE_FILE_INVALID`, `NOT_RUNNING`. */
export async function nodeEndpoint(file: string, ownCommand: string): Promise<SidecarEndpoint> {
  const { name, folder } = readNodeFile(file).node;
  const request: SidecarEndpoint["request"] = (it) => callOps(standaloneSockets(folder).ops, it);
  const probe = await request({ method: "GET", path: "/v1/version", timeoutMs });
  if (probe.ok) return { name, nodeId: name, request };
  const text = `the node ${name} does not answer (${probe.reason})`;
  const remedy = `Run this as its user, or start it: ${ownCommand} run ${file}`;
  throw new LocalError("NOT_RUNNING", [{ text, remedy }]);
}

/** @throws like `nodeEndpoint`. */
export async function nodeStatus(file: string, ownCommand: string): Promise<NodeStatus> {
  const { name, roles } = readNodeFile(file).node;
  const endpoint = await nodeEndpoint(file, ownCommand);
  const report = await fetchReport(endpoint);
  const ready = await endpoint.request({ method: "GET", path: "/v1/readiness", timeoutMs });
  const reasons = readiness.safeParse(ready.ok && ready.body).data?.reasons ?? [];
  const lost = (await fetchRings(endpoint)).flatMap(({ tier, members }) =>
    members
      .filter(({ state }) => state === "unreachable")
      .map(
        (it) =>
          `The member ${it.name} of the SessionTier ${tier} does not answer. Start it, or replace it with spillway ring`,
      ),
  );
  const { problems, ...work } = workStatus([{ ...endpoint, report }], file);
  return {
    node: { name, roles },
    peers: report.ok ? report.peers.map(({ id, connected }) => ({ id, connected })) : [],
    ...work,
    ...toProblemLists([
      ...(report.ok
        ? []
        : [problem("SIDECAR_SILENT", `${name} does not answer: ${report.reason}`)]),
      ...reasons.map((it) => problem("SIDECAR_NOT_READY", `${name} is not ready: ${it}`)),
      ...lost.map((it) => problem("SIDECAR_SILENT", it)),
      ...problems,
    ]),
  };
}

/** The sections of the text output. */
export function nodeSections({ node, peers, ...work }: NodeStatus): StatusSections {
  const others = peers.map(({ id, connected }) => [id, connected ? "connected" : "known"]);
  const rows = [[node.name, `this node: ${node.roles.join(", ")}`], ...others];
  return { hosts: { title: "nodes", rows }, ...work };
}
