import type { Contract } from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  type ContractNames,
  contractNames,
  jsonNameOf,
} from "../../../../runtime/pure/contract-names.ts";
import { SlabAllocator } from "../../../../runtime/pure/collections/slab-allocator.ts";
import { programDifference } from "../../../contract/contract-difference.ts";
import type { ResolvedContract } from "../../../contract/contract.ts";
import { validatePayload } from "../../../http/bodies/payload.ts";
import { refusal, type Result } from "../../../refusals/refusal.ts";
import { contractOf } from "../http/work-context.ts";
import type { WorkService } from "../../service/work-service.ts";

/** Compares the contract that a stream's program was built with to the one in its manifest now. */
export class ProgramContract {
  readonly #work: WorkService;
  readonly #owner: "demand" | "capability";
  readonly #name: string;
  readonly #program: Contract | undefined;
  readonly #slabs = new SlabAllocator();
  #compared: ResolvedContract | undefined;
  #result: Result<ResolvedContract> | undefined;

  /**
   * @param program undefined if the program did not send a contract. Then every contract matches.
   */
  constructor(
    work: WorkService,
    owner: "demand" | "capability",
    name: string,
    program: Contract | undefined,
  ) {
    this.#work = work;
    this.#owner = owner;
    this.#name = name;
    this.#program = program;
  }

  /**
   * The manifest's contract, if the program is compatible with it. The comparison is cached until
   * the contract changes. Refusals: UNKNOWN_DEMAND, UNKNOWN_CAPABILITY, CONTRACT_MISMATCH.
   */
  current(): Result<ResolvedContract> {
    const found = contractOf(this.#work, this.#owner, this.#name);
    if (!found.ok) return found;
    if (this.#result === undefined || found.value !== this.#compared) {
      const difference = this.#program && this.#differenceOf(found.value, this.#program);
      this.#compared = found.value;
      this.#result = difference === undefined ? found : refusal("CONTRACT_MISMATCH", difference);
    }
    return this.#result;
  }

  /**
   * Checks a payload that the program sent.
   * @returns bytes that the engine may retain. A view would retain the whole message.
   */
  accept(contract: ResolvedContract, bytes: Uint8Array): Result<Uint8Array> {
    const codec = this.#owner === "demand" ? contract.request : contract.response;
    const checked = validatePayload(codec, bytes);
    if (!checked.ok || bytes.length >= 0.9 * bytes.buffer.byteLength) return checked;
    return { ok: true, value: this.#slabs.copy(bytes, 0, bytes.length) };
  }

  #differenceOf(contract: ResolvedContract, program: Contract): string | undefined {
    const request = contract.request.typeName;
    const response = contract.response.typeName;
    const used = program.json === "" ? program : contractNames({ json: program.json });
    if (request !== used.request || response !== used.response) {
      const kind = this.#owner === "demand" ? "Demand" : "Capability";
      return (
        `The contract of the ${kind} ${this.#name} is ${formatNames({ request, response })}, but this ` +
        `program uses ${formatNames(used)}. Change one of them.`
      );
    }
    const { descriptorSet } = contract;
    const difference = programDifference({ request, response, descriptorSet }, program);
    return (
      difference &&
      `${difference}. Generate the code of this program again from the .proto files of the ` +
        "contract, or correct the contract."
    );
  }
}

function formatNames(names: ContractNames): string {
  return jsonNameOf(names) === undefined ? `${names.request} and ${names.response}` : names.request;
}
