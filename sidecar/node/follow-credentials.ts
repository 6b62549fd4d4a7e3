/** Reloads the certificate files of a running node when they are renewed. */
import { readFileSync } from "node:fs";
import type { Identity } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { type Health, type Logger, realTimers, realWallClock } from "../../runtime/index.ts";
import { expiredAt, identityInPem } from "../../runtime/identity/pem-identity.ts";
import type { CredentialOptions } from "../peers/transport/webtransport/index.ts";

export interface FollowComponents {
  readonly update: (credentials: CredentialOptions) => Promise<void>;
  /** When the certificate in use expires. */
  readonly notAfterMs: () => number;
  readonly health: Pick<Health, "set">;
  readonly logger: Logger;
}

/** Polling sees every way of replacing a file, also through links and mounts. */
const periodMs = 2_000;

/** @returns a function that stops it. */
export function followCredentials(files: Identity, components: FollowComponents): () => void {
  const { update, notAfterMs, health, logger } = components;
  let applied = "";
  let lastFailure = "";
  let reported = "";
  let isStopped = false;
  const renew = async (): Promise<void> => {
    const names = [files.certificateFile, files.privateKeyFile, files.caFile];
    const [certificate = "", key = "", ca = ""] = names.map((it) => readFileSync(it, "utf8"));
    if (certificate + key + ca === applied) return;
    identityInPem({ certificate, ca }, "", realWallClock.nowEpochMs());
    const before = notAfterMs();
    await update({
      certificate: { pem: certificate },
      privateKey: { pem: key },
      authorities: [{ pem: ca }],
    });
    applied = certificate + key + ca;
    if (notAfterMs() !== before) logger.info({}, "the renewed certificate is in use");
  };
  const check = async (): Promise<void> => {
    const failure = await renew().then(() => "", errorMessage);
    if (isStopped) return;
    // The key and the certificate are not replaced at the same moment.
    const isLasting = failure !== "" && failure === lastFailure;
    lastFailure = failure;
    const unusable = `${files.certificateFile} and its key cannot be used, so the old ones stay: ${failure}`;
    const isExpired = notAfterMs() <= realWallClock.nowEpochMs();
    const reason = isExpired ? expiredAt(notAfterMs()) : isLasting ? unusable : undefined;
    health.set("certificate", reason);
    if (reason !== undefined && reason !== reported) {
      logger.error({ reason }, "the certificate needs attention");
    }
    reported = reason ?? "";
    cancel = realTimers.after(periodMs, () => void check());
  };
  let cancel = realTimers.after(periodMs, () => void check());
  return () => {
    isStopped = true;
    cancel();
  };
}
