/**
 * Loads `@fails-components/webtransport` without the 28 lines that it prints when its HTTP/3 part
 * is not installed. Fails with one clear sentence if an internal part that we rely on is missing.
 */
import { readFile } from "node:fs/promises";
import { findPackageJSON, registerHooks } from "node:module";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { TransportError } from "../transport-error.ts";
import { checkTakeover } from "./check-takeover.ts";
import { assertShape, type ClientTransport, type HttpServer } from "./package-shape.ts";

/** The version that our run-time patches were written for and tested with. */
export const supportedVersion = "1.6.8";

const packageName = "@fails-components/webtransport";
const http3Name = "@fails-components/webtransport-transport-http3-quiche";

/** The exports of the package that we use. */
export interface WebTransportPackage {
  readonly Http2Server: new (options: object) => HttpServer;
  readonly WebTransport: new (url: string, options: object) => ClientTransport;
  readonly quicheLoaded: Promise<unknown>;
}

let loading: Promise<WebTransportPackage> | undefined;

/**
 * Loads the package, once.
 * @throws {TransportError} `PACKAGE_CHANGED` with the version and the missing part.
 */
export async function loadPackage(): Promise<WebTransportPackage> {
  loading ??= loadQuietly();
  return loading;
}

async function loadQuietly(): Promise<WebTransportPackage> {
  await checkVersion();
  // The hook is removed afterwards: a program that embeds us may use the HTTP/3 part elsewhere.
  const hooks = registerHooks({
    resolve: (specifier, context, nextResolve) =>
      specifier === http3Name
        ? { url: "data:text/javascript,export{}", format: "module", shortCircuit: true }
        : nextResolve(specifier, context),
  });
  try {
    const loaded: unknown = await import("@fails-components/webtransport");
    assertShape<WebTransportPackage>(loaded, "the package", {
      Http2Server: "function",
      WebTransport: "function",
      quicheLoaded: "object",
    });
    // Two of its modules import the HTTP/3 part independently. The second has started by now.
    await loaded.quicheLoaded;
    await checkInternals();
    return loaded;
  } finally {
    hooks.deregister();
  }
}

/**
 * Takes over a dummy session, so that a missing part is found at start-up and not with the first
 * peer. The package does not export these modules, so they are imported by path.
 */
async function checkInternals(): Promise<void> {
  const manifest = findPackageJSON(packageName, import.meta.url) ?? "";
  const load = async (path: string): Promise<unknown> =>
    import(pathToFileURL(join(dirname(manifest), "lib", path)).href);
  const [client, facade, session, parser] = await Promise.all([
    load("client.js"),
    load("session.js"),
    load("http2/session.js"),
    load("http2/node/capsuleparser.js"),
  ]);
  checkTakeover({ client, facade, session, parser });
}

async function checkVersion(): Promise<void> {
  const path = findPackageJSON(packageName, import.meta.url);
  const text = path === undefined ? "{}" : await readFile(path, "utf8");
  const manifest: unknown = JSON.parse(text);
  const version =
    typeof manifest === "object" && manifest !== null && "version" in manifest
      ? manifest.version
      : undefined;
  if (version !== supportedVersion) {
    throw new TransportError(
      "PACKAGE_CHANGED",
      `${packageName} must be ${supportedVersion}, found ${String(version)}: ` +
        "sidecar/peers/transport/webtransport changes it at run time and is tested with that version only",
    );
  }
}
