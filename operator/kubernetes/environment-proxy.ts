/**
 * Chooses the proxy of the environment by the rules of kubectl. Those of Node lack the ranges of
 * addresses that `NO_PROXY` often has for a cluster, and would send loopback through the proxy.
 *
 * Source: Go, package `httpproxy`.
 */
import { BlockList, isIP } from "node:net";

type Variables = Readonly<Record<string, string | undefined>>;

const loopback = ["127.0.0.0/8", "::1/128"];

/** @returns the address of the proxy for a server, or undefined if it is reached directly. */
export function proxyOfEnvironment(server: string, variables: Variables): string | undefined {
  const read = (name: string): string => variables[name] || variables[name.toLowerCase()] || "";
  const url = URL.parse(server);
  const proxy = read(url?.protocol === "http:" ? "HTTP_PROXY" : "HTTPS_PROXY");
  if (url === null || proxy === "" || url.hostname === "localhost") return undefined;
  const exceptions = [...loopback, ...read("NO_PROXY").toLowerCase().split(",")];
  if (exceptions.some((it) => covers(it.trim(), url))) return undefined;
  return proxy.includes("://") ? proxy : `http://${proxy}`;
}

/** @param exception `*`, a range, or an address or a domain with an optional port. */
function covers(exception: string, { hostname, port, protocol }: URL): boolean {
  const host = hostname.replace(/^\[(.*)\]$/, "$1");
  if (exception === "*" || exception === host) return true;
  const [, network = "", prefix] = /^(.+)\/(\d+)$/.exec(exception) ?? [];
  if (prefix !== undefined) return isInRange(host, network, Number(prefix));
  const [, name = "", only] = /^\*?(.+?)(?::(\d+))?$/.exec(exception) ?? [];
  if (only !== undefined && only !== (port || (protocol === "http:" ? "80" : "443"))) return false;
  return name === hostname || (!isIP(host) && host.endsWith(name.replace(/^\.?/, ".")));
}

function isInRange(host: string, network: string, prefix: number): boolean {
  const version = isIP(host);
  if (version === 0 || version !== isIP(network) || prefix > (version === 4 ? 32 : 128)) {
    return false;
  }
  const family = version === 4 ? "ipv4" : "ipv6";
  const range = new BlockList();
  range.addSubnet(network, prefix, family);
  return range.check(host, family);
}
