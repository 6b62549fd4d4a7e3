/**
 * Matches version 00, and the prefix of later versions, with only characters that a header can
 * hold. Source: www.w3.org/TR/trace-context.
 */
const traceparentPattern =
  /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-[!-~]*)?$/;

const maxTraceparentLength = 128;

/**
 * Validates an untrusted `traceparent`. A malformed one is dropped, as the standard requires:
 * tracing never fails a call.
 */
export function validTraceparent(text: string | undefined): string | undefined {
  return text !== undefined && text.length <= maxTraceparentLength && traceparentPattern.test(text)
    ? text
    : undefined;
}
