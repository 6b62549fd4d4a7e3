/** Opens the Valkey or Redis that a SessionTier names. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ValkeyAddress } from "../store/valkey-clients.ts";
import type { ValkeyComponents } from "../store/valkey-connection.ts";
import { ValkeyStore } from "../store/valkey-store.ts";
import type { SharedTierResource } from "../service/tier-resource.ts";

/** `spec.relief.valkey` of a SessionTier. */
export type ValkeySettings = NonNullable<
  NonNullable<SharedTierResource["settings"]["relief"]>["valkey"]
>;

const encrypted: ReadonlySet<string> = new Set(["valkeys:", "rediss:"]);

/** @param secrets a folder that may have the files `address`, `username`, `password`, `ca.crt`. */
export function valkeyOpener(
  settings: ValkeySettings,
  secrets: string,
  components: ValkeyComponents,
): (tier: string) => ValkeyStore {
  return (tier) => new ValkeyStore(tier, addressOf(settings, secrets), components);
}

function addressOf({ address, cluster, sentinel }: ValkeySettings, secrets: string): ValkeyAddress {
  const { protocol, hostname, port } = new URL(address);
  const read = (name: string): string | undefined => {
    try {
      return readFileSync(join(secrets, name), "utf8").trim();
    } catch {
      // The Secret and each of its keys are optional.
      return undefined;
    }
  };
  const ca = read("ca.crt");
  // The author of a tier may name any server, and need not be allowed to read the Secret.
  const isForIt = read("address") === address;
  return {
    host: hostname,
    port: Number(port),
    tls: encrypted.has(protocol) ? (ca === undefined ? {} : { ca }) : undefined,
    username: isForIt ? read("username") : undefined,
    password: isForIt ? read("password") : undefined,
    isCluster: cluster,
    masterName: sentinel,
  };
}
