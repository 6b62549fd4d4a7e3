/**
 * A channel is opened with the name of its service, so that work, sessions and future services can
 * share one connection.
 */

/** The service of a channel that is opened without one. */
export const defaultService = "work";

const maxNameBytes = 32;

/** @param name Consists of the letters a to z. */
export function encodeServiceName(name: string): Uint8Array {
  return Uint8Array.from(name, (character) => character.charCodeAt(0));
}

/** @returns the name in the body of an `open` frame, or undefined if it is not a valid name. */
export function decodeServiceName(body: Uint8Array): string | undefined {
  const isName = body.length > 0 && body.length <= maxNameBytes;
  if (!isName || !body.every((byte) => byte >= 0x61 && byte <= 0x7a)) return undefined;
  return String.fromCharCode(...body);
}
