/** Reads the API server's audit log, which has the user and the response of each request. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** A rule of a Role or ClusterRole. */
export interface PolicyRule {
  readonly verbs: readonly string[];
  readonly apiGroups?: readonly string[];
  readonly resources?: readonly string[];
  readonly nonResourceURLs?: readonly string[];
}

/** One finished request. */
export interface AuditEvent {
  readonly auditID: string;
  readonly stage: "ResponseStarted" | "ResponseComplete" | "Panic";
  /** `get`, `list`, `watch`, `create`, `update`, `patch`, `delete` or `deletecollection`. */
  readonly verb: string;
  readonly requestURI: string;
  readonly user: {
    readonly username: string;
    readonly groups?: readonly string[];
    readonly extra?: Readonly<Record<string, readonly string[]>>;
  };
  readonly userAgent?: string;
  /** Absent for a path that is no resource, e.g. `/readyz`. */
  readonly objectRef?: {
    readonly resource?: string;
    readonly subresource?: string;
    readonly namespace?: string;
    readonly name?: string;
    readonly apiGroup?: string;
  };
  /** A Role or ClusterRole after it was written; nothing else is written down. */
  readonly responseObject?: { readonly rules?: readonly PolicyRule[] };
  readonly responseStatus?: { readonly code?: number; readonly reason?: string };
  /** `authorization.k8s.io/decision` is `forbid` where the right was missing. */
  readonly annotations?: Readonly<Record<string, string>>;
  readonly requestReceivedTimestamp: string;
  readonly stageTimestamp: string;
}

/** Verbs that change something. */
export const writeVerbs: ReadonlySet<string> = new Set([
  "create",
  "update",
  "patch",
  "delete",
  "deletecollection",
]);

/** What it is told to write. */
export const auditPolicyFile = join(import.meta.dirname, "audit-policy.yaml");

/** The log file of one API server. */
export class AuditLog {
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
  }

  /**
   * Requests so far, oldest first. A watch is there twice: when it began and when it ended.
   * @param matches which of them; all when absent.
   */
  read(matches: (event: AuditEvent) => boolean = () => true): AuditEvent[] {
    if (!existsSync(this.#file)) return [];
    const lines = readFileSync(this.#file, "utf8").split("\n");
    // The last line may be half written.
    return lines
      .slice(0, -1)
      .map((line) => JSON.parse(line) as AuditEvent)
      .filter(matches);
  }

  /** Finished writes of one user (all when absent), refused ones too. */
  writes(username?: string): AuditEvent[] {
    return this.read(
      ({ verb, stage, user }) =>
        writeVerbs.has(verb) &&
        stage === "ResponseComplete" &&
        (username === undefined || user.username === username),
    );
  }
}
