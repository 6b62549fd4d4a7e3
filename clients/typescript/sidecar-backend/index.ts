import { produceMethod, workMethod } from "../../../sidecar/work/api/grpc/methods.ts";
import type { WorkBackend } from "../work/work-backend.ts";
import { grpcEndpoint } from "./grpc-stream.ts";

/**
 * The backend that uses a sidecar, by gRPC over its unix socket. It loads nothing of the embedded
 * node.
 * @param socketPath at most 107 bytes.
 */
export function sidecarBackend(socketPath: string): WorkBackend {
  return {
    openDemand: () => grpcEndpoint(socketPath, produceMethod, { unref: true }),
    openCapability: () => grpcEndpoint(socketPath, workMethod),
    close: () => Promise.resolve(),
  };
}
