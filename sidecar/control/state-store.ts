/**
 * The state that is stored between two starts, as protobuf messages: the sidecar's identity, the
 * configuration and the peers. Each descriptor set has its own file, because the sets are large and
 * rarely change.
 */
import { toBinary } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import type { Message } from "@bufbuild/protobuf";
import {
  type ConfigDelta,
  ConfigDeltaSchema,
  type PeersDelta,
  PeersDeltaSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type DescriptorSet,
  DescriptorSetSchema,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  type StoredIdentity,
  StoredIdentitySchema,
} from "../../proto/gen/spillway/control/v1/stored_pb.ts";
import type { ConfigCache, StoredConfig } from "./protocol/index.ts";
import type { Logger } from "../../runtime/index.ts";
import type { StateFolder } from "./state-folder.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { readMessage } from "../../runtime/pure/read-message.ts";

const identityFile = "identity";
const configFile = "configuration";
const peersFile = "peers";
const setPrefix = "descriptors-";

export interface StoredState {
  readonly identity: StoredIdentity | undefined;
  readonly config: StoredConfig;
}

export class StateStore {
  readonly #folder: StateFolder;
  readonly #logger: Logger;
  readonly #setsWritten = new Set<string>();

  constructor(folder: StateFolder, logger: Logger) {
    this.#folder = folder;
    this.#logger = logger;
  }

  /** Reads everything. Corrupt files are logged and skipped. */
  async read(): Promise<StoredState> {
    const identity = await this.#read(identityFile, StoredIdentitySchema);
    const config = await this.#read(configFile, ConfigDeltaSchema);
    const peers = await this.#read(peersFile, PeersDeltaSchema);
    const descriptorSets: DescriptorSet[] = [];
    for (const name of await this.#folder.names()) {
      if (!name.startsWith(setPrefix)) continue;
      const set = await this.#read(name, DescriptorSetSchema);
      if (set === undefined) continue;
      descriptorSets.push(set);
      this.#setsWritten.add(set.hash);
    }
    return { identity, config: { config, peers, descriptorSets } };
  }

  writeIdentity(identity: StoredIdentity): Promise<void> {
    return this.#write(identityFile, StoredIdentitySchema, identity);
  }

  async writePeers(cache: ConfigCache): Promise<void> {
    const peers: PeersDelta | undefined = cache.peersSnapshot();
    if (peers !== undefined) await this.#write(peersFile, PeersDeltaSchema, peers);
  }

  /** Writes the descriptor sets first, then the configuration, and then removes unused sets. */
  async writeConfig(cache: ConfigCache): Promise<void> {
    const config: ConfigDelta | undefined = cache.configSnapshot();
    if (config === undefined) return;
    const sets = cache.descriptorSets();
    for (const set of sets) {
      if (this.#setsWritten.has(set.hash)) continue;
      this.#setsWritten.add(set.hash);
      await this.#write(`${setPrefix}${set.hash}`, DescriptorSetSchema, set);
    }
    await this.#write(configFile, ConfigDeltaSchema, config);
    const wanted = new Set(sets.map(({ hash }) => hash));
    for (const hash of [...this.#setsWritten]) {
      if (wanted.has(hash)) continue;
      this.#setsWritten.delete(hash);
      await this.#folder.remove(`${setPrefix}${hash}`);
    }
  }

  async #read<T extends Message>(name: string, schema: GenMessage<T>): Promise<T | undefined> {
    const file = await this.#folder.read(name);
    if (!file.found) {
      if (file.damage !== undefined) this.#ignored(name, file.damage);
      return undefined;
    }
    try {
      return readMessage(schema, file.content);
    } catch (error) {
      this.#ignored(name, errorMessage(error));
      return undefined;
    }
  }

  #ignored(file: string, reason: string): void {
    this.#logger.warn({ file, reason }, "ignored a file in the state folder");
  }

  async #write<T extends Message>(name: string, schema: GenMessage<T>, message: T) {
    try {
      await this.#folder.write(name, toBinary(schema, message));
    } catch (error) {
      // Not fatal: the only consequence is that a restart has to wait for the operator.
      this.#logger.error({ file: name, err: error }, "cannot save the state for a restart");
    }
  }
}
