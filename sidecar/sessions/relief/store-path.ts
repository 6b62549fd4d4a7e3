import { join } from "node:path";

/** The path of the file in which a relief node stores the sessions of a tier. */
export function storePathOf(stateFolder: string, tier: string): string {
  return join(stateFolder, "sessions", `${tier}.mdb`);
}

/** The end of the path to which a damaged store is moved. */
export const damagedSuffix = ".damaged";
