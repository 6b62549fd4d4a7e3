/** What is sent and wanted. */
export interface WorkContract {
  /** Full name of the request message, or `json:NAME`. */
  readonly request: string;
  /** Full name of the response message, or `json:NAME`. */
  readonly response: string;
  /** Canonical hash of both, SHA-256, 32 bytes. Sides with the same one understand each other. */
  readonly contractHash: Uint8Array;
  /** Encoded google.protobuf.FileDescriptorSet: what sides with another hash are judged by. */
  readonly descriptorSet: Uint8Array;
}

/** Whether a demand and a capability whose contracts have different hashes fit. */
export interface ContractVerdict {
  /** What differs, one clause; undefined: they understand each other. */
  readonly difference: string | undefined;
  /** False: the descriptor set is not that of the hash, so nobody else is judged by it. */
  readonly isProved: boolean;
}
