import { expect, test } from "vitest";
import { proxyOfEnvironment } from "../../../../operator/kubernetes/environment-proxy.ts";

test.each([
  ["https://api.example.com", "", true],
  ["https://api.example.com", "*", false],
  ["https://api.example.com", "other, Example.com", false],
  ["https://api.example.com", ".example.com", false],
  ["https://api.example.com", "*.example.com", false],
  ["https://example.com", ".example.com", true],
  ["https://api.notexample.com", "example.com", true],
  ["https://api.example.com", "example.com:443", false],
  ["https://api.example.com:6443", "example.com:443", true],
  ["https://10.1.2.3:6443", "10.0.0.0/8", false],
  ["https://10.1.2.3:6443", "10.1.2.3", false],
  ["https://11.1.2.3:6443", "10.0.0.0/8,3,10.0.0.0/99", true],
  ["https://[fd00::1]:6443", "fd00::/8", false],
  ["https://127.0.0.2:6443", "", false],
  ["https://[::1]:6443", "", false],
  ["https://localhost:6443", "", false],
  ["http://api.example.com", "", false],
])("%s with NO_PROXY=%s goes through HTTPS_PROXY: %s", (server, exceptions, isProxied) => {
  const proxy = proxyOfEnvironment(server, { https_proxy: "proxy:3128", NO_PROXY: exceptions });
  expect(proxy).toBe(isProxied ? "http://proxy:3128" : undefined);
});
