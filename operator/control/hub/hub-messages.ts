/** The inputs and effects of `ControlHub`. */
import type {
  AttachRequest,
  Certificate,
  Hello,
  Refusal,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { TermNotice } from "../../../sidecar/terms/term-authority.ts";
import type { LeafSubject } from "../identity/certificate-authority.ts";
import type { PodAssignment } from "../config/pod-assignment.ts";
import type { PodIdentity } from "../identity/pod-identity.ts";

/** Identifies a stream within this process. Never reused. */
export type StreamId = number;

export type HubInput =
  /** A stream has been authenticated and has sent its Hello. */
  | {
      readonly type: "attached";
      readonly stream: StreamId;
      readonly identity: PodIdentity;
      readonly expiresInMs: number;
      readonly hello: Hello;
    }
  | { readonly type: "message"; readonly stream: StreamId; readonly request: AttachRequest }
  /** The stream was ended by either side. */
  | { readonly type: "detached"; readonly stream: StreamId }
  /** This and `notAuthenticated` are the results of the effect `review`. */
  | {
      readonly type: "authenticated";
      readonly stream: StreamId;
      readonly identity: PodIdentity;
      readonly expiresInMs: number;
    }
  | { readonly type: "notAuthenticated"; readonly stream: StreamId; readonly refusal: Refusal }
  /** The result of the effect `issue`. */
  | {
      readonly type: "issued";
      readonly stream: StreamId;
      readonly response: Certificate | Refusal;
    }
  /** A pod with a sidecar, and the complete list of resources that select it. */
  | { readonly type: "assigned"; readonly assignment: PodAssignment }
  /** The pod was deleted. */
  | { readonly type: "released"; readonly podUid: string }
  /** These capabilities of a pod must stop taking jobs. An empty list resumes all of them. */
  | {
      readonly type: "quiesce";
      readonly podUid: string;
      readonly capabilityUids: readonly string[];
      readonly ttlMs: number;
    }
  /** The stored term of a replicated queue. `notice` is undefined if the Demand was deleted. */
  | {
      readonly type: "term";
      readonly demandUid: string;
      readonly notice: TermNotice | undefined;
      readonly podUids: readonly string[];
    }
  /** The trust bundle has changed, so `trustOf` returns new values. */
  | { readonly type: "trustChanged" }
  /** The signing CA has changed, so every sidecar should renew its certificate. */
  | { readonly type: "signerChanged" }
  | { readonly type: "leading" }
  /** `leaderAddress` is `IP:PORT`, or undefined if the leader is not known. */
  | { readonly type: "following"; readonly leaderAddress: string | undefined }
  /** Ends every stream and refuses new ones. */
  | { readonly type: "stopping" };

export type HubEffect =
  /** `take` may have a message for this stream. */
  | { readonly type: "wake"; readonly stream: StreamId }
  /** End the stream with this refusal. The hub has already forgotten the stream. */
  | { readonly type: "end"; readonly stream: StreamId; readonly refusal: Refusal }
  /** Review the token, and respond with `authenticated` or `notAuthenticated`. */
  | { readonly type: "review"; readonly stream: StreamId; readonly token: string }
  /** Issue a certificate, and respond with `issued`. */
  | {
      readonly type: "issue";
      readonly stream: StreamId;
      readonly subject: LeafSubject;
      readonly requestDer: Uint8Array;
    }
  /** The result of `sidecar(podUid)` has changed. */
  | { readonly type: "changed"; readonly podUid: string };
