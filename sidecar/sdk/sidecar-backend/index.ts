/**
 * The backend that works through a sidecar: gRPC over its unix socket. Nothing of the embedded node
 * is loaded by it.
 */
import { produceMethod, workMethod } from "../../work/streams/methods.ts";
import type { WorkBackend } from "../work-backend.ts";
import { grpcEndpoint } from "./grpc-stream.ts";

/** @param socketPath at most 107 bytes. */
export function sidecarBackend(socketPath: string): WorkBackend {
  return {
    openDemand: () => grpcEndpoint(socketPath, produceMethod),
    openCapability: () => grpcEndpoint(socketPath, workMethod),
    close: () => Promise.resolve(),
  };
}
