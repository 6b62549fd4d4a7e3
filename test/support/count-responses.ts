import type { ClientHttp2Session, OutgoingHttpHeaders } from "node:http2";

const maxRequests = 20;

/**
 * Sends up to 20 requests, one at a time.
 * @returns the number of responses before the connection closed. A reset counts as one, if the
 *   connection outlasts it.
 */
export async function countResponses(
  connection: ClientHttp2Session,
  headers: OutgoingHttpHeaders,
): Promise<number> {
  connection.on("error", () => undefined);
  for (let count = 0; count < maxRequests; count += 1) {
    if (connection.destroyed || connection.closed) return count;
    const hasResponse = await new Promise<boolean>((resolve) => {
      const stream = connection.request(headers).resume();
      stream.on("response", () => {
        resolve(true);
      });
      stream.on("error", () => undefined);
      stream.on("close", () => {
        if (connection.destroyed || connection.closed) resolve(false);
        else connection.ping((error) => resolve(error === null));
      });
    });
    if (!hasResponse) return count;
  }
  return maxRequests;
}
