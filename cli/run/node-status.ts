/** Queries the node of a file through its operations socket. */
import { z } from "zod";
import { lossShownMs } from "../../resources/index.ts";
import { whyOthersCanChange } from "../../runtime/process/private-folder.ts";
import { standaloneSockets } from "../../runtime/standalone-sockets.ts";
import {
  fetchReport,
  type OpsEndpoint,
  type Problem,
  problem,
  type ProblemLists,
  type SidecarEndpoint,
  type SidecarReport,
  type StatusSections,
  toProblemLists,
  type WorkStatus,
  workStatus,
} from "../inspect/index.ts";
import { LocalError, socketEndpoint } from "../up/index.ts";
import { readNodeFile } from "./node-file.ts";
import { fetchRings, type Ring } from "./ring.ts";

/** The output of `spillway status --json FILE`. Scripts rely on its shape. */
export interface NodeStatus extends Omit<WorkStatus, "problems">, ProblemLists {
  readonly name: string;
  readonly peers: readonly { readonly id: string; readonly connected: boolean }[];
}

const timeoutMs = 5_000;
const readiness = z.object({ reasons: z.array(z.string()) });

/** @throws {LocalError} `NODE_FILE_INVALID`, `NOT_RUNNING`. */
export async function nodeEndpoint(file: string, ownCommand: string): Promise<OpsEndpoint> {
  const { name, folder } = readNodeFile(file).node;
  const endpoint = socketEndpoint({ name, nodeId: name }, standaloneSockets(folder));
  const probe = await endpoint.request({ method: "GET", path: "/v1/version", timeoutMs });
  // Another user who had made the folder would get the items and session ids of the commands.
  const why = probe.ok ? whyOthersCanChange(folder) : undefined;
  if (probe.ok && why === undefined) return endpoint;
  const text = probe.ok
    ? `the folder ${folder} of the node ${name} is not trusted: ${why ?? ""}`
    : `the node ${name} does not answer (${probe.reason})`;
  const remedy = `Run this as its user, or start it: ${ownCommand} run ${file}`;
  throw new LocalError("NOT_RUNNING", [{ text, remedy }]);
}

/** @throws like `nodeEndpoint`. */
export async function nodeStatus(file: string, ownCommand: string): Promise<NodeStatus> {
  const endpoint = await nodeEndpoint(file, ownCommand);
  return reportedNodeStatus(file, endpoint, await fetchReport(endpoint));
}

/** The status of a node whose report has been fetched. */
export async function reportedNodeStatus(
  file: string,
  endpoint: SidecarEndpoint,
  report: SidecarReport,
): Promise<NodeStatus> {
  const { name } = endpoint;
  const ready = await endpoint.request({ method: "GET", path: "/v1/readiness", timeoutMs });
  const reasons = readiness.safeParse(ready.ok && ready.body).data?.reasons ?? [];
  const rings = await fetchRings(endpoint);
  const { problems, ...work } = workStatus([{ ...endpoint, report }], file);
  return {
    name,
    peers: report.ok ? report.peers.map(({ id, connected }) => ({ id, connected })) : [],
    ...work,
    ...toProblemLists([
      ...(report.ok
        ? []
        : [problem("SIDECAR_SILENT", `${name} does not answer: ${report.reason}`)]),
      ...reasons.map((it) => problem("SIDECAR_NOT_READY", `${name} is not ready: ${it}`)),
      ...rings.flatMap(ringProblems),
      ...problems,
    ]),
  };
}

function ringProblems({ tier, members, lossAgeMs = Infinity }: Ring): Problem[] {
  const problems = members.flatMap(({ name, state }) => {
    const member = `The member ${name} of the SessionTier ${tier}`;
    if (state === "inSync") return [];
    return state === "unreachable"
      ? problem(
          "SIDECAR_SILENT",
          `${member} does not answer. Start it, if need be with an empty folder`,
        )
      : problem("SIDECAR_NOT_READY", `${member} is not in sync. If that lasts, see its own status`);
  });
  const loss =
    `Two members of the SessionTier ${tier} lost their stores in the last hour, as in a power cut. ` +
    "Sessions may be lost, and ended ones may be back. Revoke again those that matter";
  return lossAgeMs < lossShownMs ? [...problems, problem("SESSIONS_LOST", loss)] : problems;
}

/** The sections of the text output. */
export function nodeSections({ name, peers, ...work }: NodeStatus): StatusSections {
  const others = peers.map(({ id, connected }) => [id, connected ? "connected" : "known"]);
  const rows = [[name, "this node"], ...others];
  return { hosts: { title: "nodes", rows }, ...work };
}
