/** Sends a review to the webhook of the leader, which alone knows all that it has admitted. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";

/** A review with this query is not forwarded again. */
export const forwardedQuery = "forwarded";

/** The API server waits for 2 s, and this replica must decide by itself before that. */
const timeoutMs = 1_000;

export interface LeaderWebhook {
  /** An IP address. */
  readonly host: string;
  readonly port: number;
  readonly path: string;
  /** The name in its certificate. */
  readonly servername: string;
  /** The CAs to trust, as PEM. */
  readonly ca: string;
}

/** @returns the response. @throws {Error} if there is none in time. */
export async function forwardReview(review: Uint8Array, leader: LeaderWebhook): Promise<string> {
  const signal = AbortSignal.timeout(timeoutMs);
  const path = `${leader.path}?${forwardedQuery}`;
  const sent = request({ ...leader, path, method: "POST", signal }).end(review);
  // An error while the body is read also ends `text`.
  sent.on("error", () => undefined);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`the leader responded ${response.statusCode}`);
  return body;
}
