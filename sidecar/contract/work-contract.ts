/** The request and response types of a demand or a capability. */
export interface WorkContract {
  /** Full name of the request message, or `json:NAME`. */
  readonly request: string;
  /** Full name of the response message, or `json:NAME`. */
  readonly response: string;
  /** The canonical SHA-256 of both types. Contracts with equal hashes are compatible. */
  readonly contractHash: Uint8Array;
  /** An encoded FileDescriptorSet, with which contracts of different hashes are compared. */
  readonly descriptorSet: Uint8Array;
}

/** The result of comparing a demand and a capability whose contracts have different hashes. */
export interface ContractComparison {
  /** A clause that describes the difference. Undefined if they are compatible. */
  readonly difference: string | undefined;
  /** Whether the descriptor set matches its hash. If not, do not cache the result for that hash. */
  readonly isVerified: boolean;
}
