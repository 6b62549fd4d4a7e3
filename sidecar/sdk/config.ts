/**
 * `CML.Config`: how this program reaches others. The program sets it before its first Demand or
 * Capability. The SDK reads no environment variables.
 */
import { isIP } from "node:net";
import { SdkError } from "./sdk-error.ts";
import type { WarningListener } from "./warning.ts";
import { emitNodeWarning } from "./warning.ts";

/** The certificate of this program, for use without a sidecar. */
export interface Credentials {
  /**
   * The certificate in PEM format. It needs the SAN URI spiffe://CLUSTER/ns/NAMESPACE/node/NODEID.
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

/** The validated configuration. */
export type ResolvedConfig =
  | { readonly mode: "sidecar"; readonly socketPath: string }
  | {
      readonly mode: "embedded";
      /** Absent in the development mode. */
      readonly credentials?: Credentials;
      readonly multicast: MulticastSettings;
    };

/** Source: sockaddr_un(7), minus the terminating zero. */
const socketPathLimitBytes = 107;

/** The configuration of one program. */
export class Config {
  #credentials: Credentials | undefined;
  #noCa = false;
  #multicast: MulticastSettings = {};
  #socketPath: string | undefined;
  #warn: WarningListener = emitNodeWarning;
  #inUse = false;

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
   * encrypted, but identities are not checked. It prints a warning at every start.
   * @throws {SdkError} `INVALID_OPTION` unless `development` is true, `CONFIG_IN_USE`.
   */
  setNoCAMode(options: { readonly development: true }): void {
    this.#checkUnused("setNoCAMode");
    // Untyped callers may pass nothing, but the opt-in must be explicit.
    const given: { readonly development?: unknown } | undefined = options;
    if (given?.development !== true) {
      throw new SdkError(
        "INVALID_OPTION",
        "setNoCAMode switches off all identity checks. Confirm this with { development: true }. In production, call setCredentials instead.",
      );
    }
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
   * Uses the sidecar that listens on this unix socket. Credentials and multicast settings of the
   * program are then ignored, because the sidecar has its own.
   * @throws {SdkError} `INVALID_OPTION`, `CONFIG_IN_USE`.
   */
  useSidecar(socketPath: string): void {
    this.#checkUnused("useSidecar");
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
      this.#warn(warning);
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

  /** Allows changes again. @internal */
  release(): void {
    this.#inUse = false;
  }

  #resolve(): ResolvedConfig {
    if (this.#socketPath !== undefined) {
      return { mode: "sidecar", socketPath: this.#socketPath };
    }
    if (this.#credentials !== undefined) {
      return { mode: "embedded", credentials: this.#credentials, multicast: this.#multicast };
    }
    if (this.#noCa) {
      return { mode: "embedded", multicast: this.#multicast };
    }
    throw new SdkError(
      "NOT_CONFIGURED",
      "The SDK is not configured. Before you create a Demand or a Capability, call " +
        "CML.Config.useSidecar(path) or CML.Config.setCredentials({ certificate, privateKey }). In development, you can call CML.Config.setNoCAMode({ development: true }).",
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
