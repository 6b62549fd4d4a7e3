/** Encodes and decodes the bodies of HELLO and GOODBYE frames, with limits on all input. */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  GoodbyeSchema,
  type SessionHello,
  SessionHelloSchema,
} from "../../../../proto/gen/spillway/transport/v1/session_pb.ts";
import { readMessage } from "../../../../runtime/pure/read-message.ts";
import { isCloseCode, type CloseCode } from "./close-code.ts";
import { isNodeId } from "../../../../runtime/pure/node-id.ts";

export interface NodeName {
  readonly clusterId: string;
  readonly namespace: string;
  readonly nodeId: string;
}

/** A node's description of itself in HELLO. */
export interface HelloContent extends NodeName {
  readonly incarnation: number;
  /** The dialler only wants to know who listens here. @default false */
  readonly isProbe?: boolean;
  readonly negotiated: readonly { readonly name: string; readonly value: Uint8Array }[];
}

/** The reason in a GOODBYE is truncated to this many characters. */
const maxReasonLength = 500;
/** The maximum number of negotiated features in a HELLO. */
const maxNegotiated = 1_024;
const namePattern = /^[-A-Za-z0-9.]{1,63}$/;

export function encodeHello(hello: HelloContent): Uint8Array {
  return toBinary(
    SessionHelloSchema,
    create(SessionHelloSchema, {
      clusterId: hello.clusterId,
      namespace: hello.namespace,
      nodeId: hello.nodeId,
      incarnation: BigInt(hello.incarnation),
      probe: hello.isProbe === true,
      negotiated: hello.negotiated.map(({ name, value }) => ({ name, value })),
    }),
  );
}

/** @returns the content, which does not refer to `body`, or undefined if it is invalid. */
export function decodeHello(body: Uint8Array): HelloContent | undefined {
  let hello: SessionHello;
  try {
    hello = readMessage(SessionHelloSchema, body.slice());
  } catch {
    return undefined;
  }
  const { clusterId, namespace, nodeId, negotiated } = hello;
  const areNames = namePattern.test(clusterId) && namePattern.test(namespace);
  if (!areNames || !isNodeId(nodeId)) return undefined;
  if (negotiated.length > maxNegotiated) return undefined;
  if (hello.incarnation > BigInt(Number.MAX_SAFE_INTEGER)) return undefined;
  const content = {
    clusterId,
    namespace,
    nodeId,
    incarnation: Number(hello.incarnation),
    negotiated,
  };
  return hello.probe ? { ...content, isProbe: true } : content;
}

export function encodeGoodbye(code: CloseCode, reason: string): Uint8Array {
  return toBinary(GoodbyeSchema, create(GoodbyeSchema, { code, reason: sanitizeReason(reason) }));
}

/** @returns the code and a reason that is safe to log, or undefined if the body is invalid. */
export function decodeGoodbye(
  body: Uint8Array,
): { readonly code: CloseCode; readonly reason: string } | undefined {
  try {
    const { code, reason } = readMessage(GoodbyeSchema, body);
    if (!isCloseCode(code)) return undefined;
    return { code, reason: sanitizeReason(reason) };
  } catch {
    return undefined;
  }
}

/** Lone surrogates would make the encoder throw, and control characters would break a log line. */
function sanitizeReason(reason: string): string {
  return reason
    .slice(0, maxReasonLength)
    .toWellFormed()
    .replaceAll(/\p{Cc}/gu, " ");
}
