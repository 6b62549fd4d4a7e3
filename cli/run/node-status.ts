/** Queries the node of a file through its operations socket. */
import { z } from "zod";
import { formatWriteLoss, lossShownMs } from "../../resources/index.ts";
import { whyOthersCanChange } from "../../runtime/process/private-folder.ts";
import { standaloneSockets } from "../../runtime/standalone-sockets.ts";
import {
  fetchReliefProblems,
  fetchReportWithTenants,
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
import { shellWord } from "../printable.ts";

/** The output of `spillway status --json FILE`. Scripts rely on its shape. */
export interface NodeStatus extends Omit<WorkStatus, "problems">, ProblemLists {
  readonly name: string;
  readonly peers: readonly { readonly id: string; readonly connected: boolean }[];
}

const timeoutMs = 5_000;
const readiness = z.object({
  reasons: z.array(z.string()),
  certificateNotAfterMs: z.number().optional(),
});
/** Nothing renews the certificate of a node, so a person needs time. */
const expiryWarningMs = 30 * 86_400_000;

/** @throws {LocalError} `NODE_FILE_INVALID`, `NOT_RUNNING`. */
export async function nodeEndpoint(file: string, ownCommand: string): Promise<OpsEndpoint> {
  const { name, folder } = readNodeFile(file).node;
  const endpoint = socketEndpoint({ name, nodeId: name }, standaloneSockets(folder));
  const probe = await endpoint.request({ method: "GET", path: "/v1/version", timeoutMs });
  // Another user who had made the folder would get the jobs and session ids of the commands.
  const why = probe.ok ? whyOthersCanChange(folder) : undefined;
  if (probe.ok && why === undefined) return endpoint;
  const text = probe.ok
    ? `the folder ${folder} of the node ${name} is not trusted: ${why ?? ""}`
    : `the node ${name} does not answer (${probe.reason})`;
  const remedy = `Run this as its user, or start it: ${ownCommand} run ${shellWord(file)}`;
  throw new LocalError("NOT_RUNNING", [{ text, remedy }]);
}

/** @throws like `nodeEndpoint`. */
export async function nodeStatus(file: string, ownCommand: string): Promise<NodeStatus> {
  const endpoint = await nodeEndpoint(file, ownCommand);
  return reportedNodeStatus(file, endpoint, await fetchReportWithTenants(endpoint));
}

/** The status of a node whose report has been fetched. */
export async function reportedNodeStatus(
  file: string,
  endpoint: SidecarEndpoint,
  report: SidecarReport,
): Promise<NodeStatus> {
  const { name } = endpoint;
  const ready = await endpoint.request({ method: "GET", path: "/v1/readiness", timeoutMs });
  const { reasons = [], certificateNotAfterMs = Infinity } =
    readiness.safeParse(ready.ok && ready.body).data ?? {};
  const leftMs = certificateNotAfterMs - Date.now();
  const rings = await fetchRings(endpoint);
  const { problems, ...work } = workStatus([{ ...endpoint, report }], shellWord(file));
  return {
    name,
    peers: report.ok ? report.peers.map(({ id, connected }) => ({ id, connected })) : [],
    ...work,
    ...toProblemLists([
      ...(report.ok
        ? []
        : [problem("SIDECAR_SILENT", `${name} does not answer: ${report.reason}`)]),
      ...(leftMs < expiryWarningMs
        ? [certificateProblem(name, certificateNotAfterMs, leftMs)]
        : []),
      ...reasons.map((it) => problem("SIDECAR_NOT_READY", `${name} is not ready: ${it}`)),
      // Without a certificate it reaches nobody, which says nothing about the others.
      ...(leftMs > 0 ? rings.flatMap((it) => ringProblems(it, file)) : []),
      ...(report.ok ? await fetchReliefProblems(endpoint) : []),
      ...problems,
    ]),
  };
}

function certificateProblem(name: string, notAfterMs: number, leftMs: number): Problem {
  const when = `${leftMs > 0 ? "expires" : "expired"} at ${new Date(notAfterMs).toISOString()}`;
  const text =
    `The certificate of ${name} ${when}, and so may those that were made with it. A node without ` +
    "one reaches no other. Renew all with `spillway certs FOLDER`, and copy them to their " +
    "machines. Running nodes take them, and keep their data";
  return problem("CERTIFICATE_ENDS", text);
}

function ringProblems({ tier, members, lossAgeMs = Infinity }: Ring, file: string): Problem[] {
  const changing = members.find(({ change }) => change !== undefined);
  const undo = `spillway ring ${changing?.change === "joining" ? "remove" : "add"} --tier ${tier} ${file}`;
  const abort =
    changing && `. The change of the members waits for it. To abort that: ${undo} ${changing.name}`;
  const problems = members.flatMap(({ name, state, change }) => {
    const member = `The member ${name} of the SessionTier ${tier}`;
    const waits = change === "leaving" ? "" : (abort ?? "");
    if (state === "inSync") return [];
    // It may run, with all of its sessions, and only lack a valid certificate.
    return state === "unreachable"
      ? problem(
          "SIDECAR_SILENT",
          `${member} does not answer. Start it, or see its own status: its certificate may have expired${waits}`,
        )
      : problem(
          "SIDECAR_NOT_READY",
          `${member} is not in sync. If that lasts, see its own status${waits}`,
        );
  });
  const loss = formatWriteLoss(`the SessionTier ${tier}`);
  return lossAgeMs < lossShownMs ? [...problems, problem("SESSIONS_LOST", loss)] : problems;
}

/** The sections of the text output. */
export function nodeSections({ name, peers, ...work }: NodeStatus): StatusSections {
  const others = peers.map(({ id, connected }) => [id, connected ? "connected" : "known"]);
  const rows = [[name, "this node"], ...others];
  return { hosts: { title: "nodes", rows }, ...work };
}
