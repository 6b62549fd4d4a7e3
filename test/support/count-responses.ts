import { type ClientHttp2Session, constants, type OutgoingHttpHeaders } from "node:http2";

const maxRequests = 20;

/**
 * Sends up to 20 requests, one at a time.
 * @returns the number of responses before the connection closed. The refusal of a stream is one.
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
        const isOpen = !connection.destroyed && !connection.closed;
        resolve(isOpen && stream.rstCode === constants.NGHTTP2_REFUSED_STREAM);
      });
    });
    if (!hasResponse) return count;
  }
  return maxRequests;
}
