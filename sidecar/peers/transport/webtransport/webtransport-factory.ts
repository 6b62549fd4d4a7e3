import type { Logger } from "../../../../runtime/observe/logger.ts";
import type {
  RawConnection,
  RawConnectionFactory,
  RawListener,
  CertificateIdentity,
} from "../raw-connection.ts";
import type { DialOrProbe } from "../ports.ts";
import { type CredentialOptions, type Credentials, readCredentials } from "./credentials.ts";
import { dialPeer } from "./dial.ts";
import { type ListenComponents, listenForPeers, type WebTransportListener } from "./listen.ts";
import { loadPackage, type WebTransportPackage } from "./load-package.ts";
import { type Refusal, Refusals } from "./refusal.ts";

export interface WebTransportFactoryOptions {
  readonly credentials: CredentialOptions;
  readonly logger: Logger;
  /** Called for each refusal, for metrics. */
  readonly onRefusal?: (refusal: Refusal) => void;
  /** Decides whose TLS handshake the listeners read at all. @default everybody's */
  readonly mayBegin?: ListenComponents["mayBegin"];
}

/**
 * Loads the package and the credentials, and checks both.
 * @throws {TransportError} `PACKAGE_CHANGED` or `BAD_CREDENTIALS`.
 */
export async function createWebTransportFactory(
  options: WebTransportFactoryOptions,
): Promise<WebTransportFactory> {
  const library = await loadPackage();
  const credentials = await readCredentials(options.credentials);
  return new WebTransportFactory(library, credentials, options);
}

/** Creates raw connections over WebTransport, and holds the node's credentials. */
export class WebTransportFactory implements RawConnectionFactory {
  readonly #library: WebTransportPackage;
  readonly #refusals: Refusals;
  readonly #listeners = new Set<WebTransportListener>();
  readonly #mayBegin: ListenComponents["mayBegin"];
  #credentials: Credentials;

  /** Use `createWebTransportFactory`. */
  constructor(
    library: WebTransportPackage,
    credentials: Credentials,
    options: WebTransportFactoryOptions,
  ) {
    this.#library = library;
    this.#credentials = credentials;
    this.#mayBegin = options.mayBegin;
    this.#refusals = new Refusals(options.logger, options.onRefusal);
  }

  /** The identity in this node's certificate. */
  get identity(): CertificateIdentity {
    return this.#credentials.identity;
  }

  /** When the current certificate expires, in Unix time. */
  get notAfterMs(): number {
    return this.#credentials.notAfterMs;
  }

  /** The total number of refusals for each code. */
  refusals(): Readonly<Record<string, number>> {
    return this.#refusals.counts();
  }

  /**
   * Uses these credentials for listening and dialling from the next handshake on. Open connections
   * stay. On an error nothing changes.
   * @throws {TransportError} `BAD_CREDENTIALS`.
   */
  async updateCredentials(options: CredentialOptions): Promise<void> {
    const credentials = await readCredentials(options);
    this.#credentials = credentials;
    for (const listener of this.#listeners) listener.updateCredentials(credentials);
  }

  async listen(
    address: { readonly host: string; readonly port: number },
    accept: (connection: RawConnection) => void,
  ): Promise<RawListener> {
    const listener = await listenForPeers(
      {
        library: this.#library,
        credentials: this.#credentials,
        refusals: this.#refusals,
        mayBegin: this.#mayBegin,
      },
      address,
      accept,
    );
    this.#listeners.add(listener);
    return {
      address: listener.address,
      close: async () => {
        this.#listeners.delete(listener);
        await listener.close();
      },
    };
  }

  async dial(target: DialOrProbe, signal: AbortSignal): Promise<RawConnection> {
    return dialPeer(
      {
        library: this.#library,
        credentials: this.#credentials,
        onFault: (reason, address) => {
          this.#refusals.add({ code: "MALFORMED", reason, address });
        },
      },
      target,
      signal,
    );
  }
}
