/**
 * `CML.Config`: how this program reaches others. The program sets it before its first Demand or
 * Capability. The SDK reads no environment variables.
 */
import { isIP } from "node:net";
import { parseEndpoint } from "../../runtime/endpoint.ts";
import { SdkError } from "./sdk-error.ts";
import type { WarningListener } from "./warning.ts";
import { emitNodeWarning } from "./warning.ts";

/** The certificate of this program, for use without a sidecar. */
export interface Credentials {
  /**
   * The certificate in PEM format, from `spillway certs` or your own CA. With the SAN URI
   * spiffe://CLUSTER/ns/NAMESPACE/service/NAME, any number of processes may share it. With
   * …/node/NODEID it is for one process, and a second one fails with `NODE_FAILED`.
   */
  readonly certificate: string;
  /** The private key in PEM format. */
  readonly privateKey: string;
  /**
   * The certificate authorities that other programs are checked with, in PEM format.
   * @default the certificate's chain
   */
  readonly ca?: string;
  /** @default the CLUSTER of the certificate */
  readonly clusterId?: string;
  /**
   * The key that signs announcements: 32 bytes in base64, the same in every program.
   * @default derived from the first CA, so everybody who has its certificate can announce
   */
  readonly clusterKey?: string;
}

/** How programs find each other by multicast, without a sidecar. */
export interface MulticastOptions {
  /** UDP port. @default 7077 */
  readonly port?: number;
  /**
   * Network interfaces, by name or address.
   * @default all that are up, except those of container networks
   */
  readonly interfaces?: readonly string[];
}

/** The multicast group, port and interfaces for discovery. */
export interface MulticastSettings {
  readonly group?: string;
  readonly port?: number;
  readonly interfaces?: readonly string[];
}

/** The options of `setListen`. */
export interface ListenOptions {
  /**
   * The IP addresses that other programs should connect to, at most 8.
   * @default those at which the program listens, except those of container networks
   */
  readonly advertise?: readonly string[];
}

/** The part of a pino logger that the SDK uses. */
export type SdkLogger = Readonly<
  Record<"debug" | "info" | "warn" | "error", (fields: object, message: string) => void>
>;

/** A host and a port. */
interface Address {
  readonly host: string;
  readonly port: number;
}

/** The optional settings of a program without a sidecar. */
export interface NodeSettings {
  readonly peers?: readonly Address[];
  readonly listen?: Address & ListenOptions;
  readonly logger?: SdkLogger;
}

/** The validated configuration. */
export type ResolvedConfig =
  | { readonly mode: "sidecar"; readonly socketPath: string }
  | (NodeSettings & {
      readonly mode: "embedded";
      /** Absent in the development mode. */
      readonly credentials?: Credentials;
      readonly multicast: MulticastSettings;
    });

/** Source: sockaddr_un(7), minus the terminating zero. */
const socketPathLimitBytes = 107;

/** The configuration of one program. */
export class Config {
  #credentials: Credentials | undefined;
  #noCa = false;
  #multicast: MulticastSettings = {};
  #socketPath: string | undefined;
  #node: NodeSettings = {};
  #warn: WarningListener | undefined;
  #inUse = false;
  #isIgnored = false;

  /**
   * Sets the certificate of this program. Use it to work without a sidecar in production.
   * @throws {SdkError} `INVALID_OPTION` if a part is not in PEM format, `CONFIG_IN_USE`.
   */
  setCredentials(credentials: Credentials): void {
    this.#checkUnused("setCredentials");
    checkPem("certificate", credentials.certificate, "CERTIFICATE");
    checkPem("privateKey", credentials.privateKey, "PRIVATE KEY");
    if (credentials.ca !== undefined) {
      checkPem("ca", credentials.ca, "CERTIFICATE");
    }
    this.#credentials = { ...credentials };
  }

  /**
   * Works without a sidecar and without certificates. Use it only for development: connections are
   * encrypted, but identities are not checked. It wins over `setCredentials`, and warns at every
   * start.
   * @throws {SdkError} `CONFIG_IN_USE`.
   */
  setNoCAMode(): void {
    this.#checkUnused("setNoCAMode");
    this.#noCa = true;
  }

  /**
   * Sets the multicast address with which programs find each other without a sidecar.
   * @param address an IPv4 address from 224.0.0.0 to 239.255.255.255. @default 239.255.77.77
   * @throws {SdkError} `INVALID_OPTION`, `CONFIG_IN_USE`.
   */
  setMulticast(address: string, options: MulticastOptions = {}): void {
    this.#checkUnused("setMulticast");
    const first = Number(address.split(".")[0]);
    if (isIP(address) !== 4 || first < 224 || first > 239) {
      throw new SdkError(
        "INVALID_OPTION",
        `setMulticast: "${address}" is not an IPv4 multicast address. Use one from 224.0.0.0 to ` +
          "239.255.255.255, for example 239.255.77.77.",
      );
    }
    const { port, interfaces } = options;
    if (port !== undefined && (!Number.isInteger(port) || port < 1 || port > 65_535)) {
      throw new SdkError(
        "INVALID_OPTION",
        `setMulticast: port is ${port}. It must be a number from 1 to 65535.`,
      );
    }
    this.#multicast = {
      group: address,
      port,
      ...(interfaces === undefined ? {} : { interfaces: [...interfaces] }),
    };
  }

  /**
   * Names other programs, for networks without multicast. One that runs is enough: programs tell
   * each other about all others. The list may include this program.
   * @param addresses each as `HOST:PORT`, where that program listens by `setListen`.
   * @throws {SdkError} `INVALID_OPTION`, `CONFIG_IN_USE`.
   */
  setPeers(addresses: readonly string[]): void {
    this.#checkUnused("setPeers");
    const peers = [addresses].flat().map((address) => {
      const peer = parseEndpoint(address);
      if (peer !== undefined && peer.port > 0) return peer;
      const message = `setPeers: "${address}" is not an address. Write HOST:PORT, such as 10.0.0.1:7700.`;
      throw new SdkError("INVALID_OPTION", message);
    });
    this.#node = { ...this.#node, peers };
  }

  /**
   * Sets where other programs connect to this one.
   * @param address `IP:PORT`. Port 0 takes a free one. @default 0.0.0.0:0
   * @throws {SdkError} `INVALID_OPTION`, `CONFIG_IN_USE`.
   */
  setListen(address: string, { advertise }: ListenOptions = {}): void {
    this.#checkUnused("setListen");
    const listen = parseEndpoint(address);
    if (listen === undefined || isIP(listen.host) === 0) {
      const message = `setListen: "${address}" is not an address. Write IP:PORT, such as 0.0.0.0:7700.`;
      throw new SdkError("INVALID_OPTION", message);
    }
    if (advertise && (advertise.length > 8 || advertise.some((it) => isIP(it) === 0))) {
      const message = `setListen: advertise is ${advertise.join()}. Write at most 8 IP addresses.`;
      throw new SdkError("INVALID_OPTION", message);
    }
    this.#node = {
      ...this.#node,
      listen: { ...listen, ...(advertise && { advertise: [...advertise] }) },
    };
  }

  /**
   * Writes the SDK's log to a pino logger: its warnings unless `onWarning` takes them, and without
   * a sidecar also its connections and their errors. It never has requests or responses.
   * @throws {SdkError} `CONFIG_IN_USE`.
   */
  setLogger(logger: SdkLogger): void {
    this.#checkUnused("setLogger");
    this.#node = { ...this.#node, logger };
  }

  /**
   * Uses the sidecar that listens on this unix socket. Credentials and multicast settings of the
   * program are then ignored, because the sidecar has its own.
   * @throws {SdkError} `INVALID_OPTION`, `CONFIG_IN_USE`.
   */
  useSidecar(socketPath: string): void {
    this.#checkUnused("useSidecar");
    if (this.#isIgnored) return;
    const sizeBytes = Buffer.byteLength(socketPath);
    if (sizeBytes === 0 || sizeBytes > socketPathLimitBytes) {
      throw new SdkError(
        "INVALID_OPTION",
        `useSidecar: the socket path has ${sizeBytes} bytes. It must have 1 to ${socketPathLimitBytes}.`,
      );
    }
    this.#socketPath = socketPath;
  }

  /**
   * Passes warnings to this function. Without it, Node prints them. You can call this at any time.
   */
  onWarning(listener: WarningListener): void {
    this.#warn = listener;
  }

  /** Passes a warning to the listener. @internal */
  readonly warn: WarningListener = (warning) => {
    try {
      const { logger } = this.#node;
      if (this.#warn !== undefined) this.#warn(warning);
      else if (logger === undefined) emitNodeWarning(warning);
      else logger.warn({ code: warning.code, err: warning.cause }, warning.message);
    } catch (error) {
      // A listener that throws must not stop the work that the warning is about.
      emitNodeWarning({ ...warning, cause: error });
    }
  };

  /**
   * Returns the configuration, and freezes it until `release`. @internal
   * @throws {SdkError} `NOT_CONFIGURED`.
   */
  use(): ResolvedConfig {
    const resolved = this.#resolve();
    this.#inUse = true;
    return resolved;
  }

  /** Accepts a missing socket path, because the test mode needs none. @internal */
  ignore(): void {
    this.#isIgnored = true;
  }

  /** Allows changes again. @internal */
  release(): void {
    this.#inUse = false;
  }

  #resolve(): ResolvedConfig {
    if (this.#socketPath !== undefined) {
      return { mode: "sidecar", socketPath: this.#socketPath };
    }
    const embedded = { mode: "embedded", multicast: this.#multicast, ...this.#node } as const;
    if (this.#noCa) return embedded;
    if (this.#credentials !== undefined) return { ...embedded, credentials: this.#credentials };
    throw new SdkError(
      "NOT_CONFIGURED",
      "The SDK is not configured. Before you create a Demand or a Capability, call " +
        "CML.Config.useSidecar(path) or CML.Config.setCredentials({ certificate, privateKey }). In development, you can call CML.Config.setNoCAMode().",
    );
  }

  #checkUnused(call: string): void {
    if (this.#inUse) {
      throw new SdkError(
        "CONFIG_IN_USE",
        `CML.Config.${call} was called too late, because a Demand or Capability already exists. ` +
          "Call it before you create the first one, or after you have closed all of them.",
      );
    }
  }
}

function checkPem(field: string, value: unknown, label: string): void {
  if (typeof value !== "string" || !/-----BEGIN [A-Z ]+-----/.test(value)) {
    throw new SdkError("INVALID_OPTION", `setCredentials: ${field} is not in PEM format.`);
  }
  if (!value.includes(`${label}-----`)) {
    throw new SdkError("INVALID_OPTION", `setCredentials: ${field} has no ${label}.`);
  }
}
