/** @returns undefined unless the text is `HOST:PORT`. An IPv6 address must be in brackets. */
export function parseEndpoint(
  text: string,
): { readonly host: string; readonly port: number } | undefined {
  const [, name, ipv6, digits] = /^(?:([-\w.]+)|\[([\da-f:.]+)\]):(\d{1,5})$/i.exec(text) ?? [];
  const host = name ?? ipv6;
  const port = Number(digits);
  return host === undefined || port > 65_535 ? undefined : { host, port };
}
