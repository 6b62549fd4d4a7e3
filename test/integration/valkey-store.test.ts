/** The scripts and the connection of a tier's Valkey, against real servers. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createServer } from "node:tls";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { realClock, realTimers, realWallClock, silentLogger } from "../../runtime/index.ts";
import { storeContract } from "../../cli/relief.ts";
import { ExternalStore } from "../../sidecar/sessions/relief/external-store.ts";
import type { Entry, SessionRecord } from "../../sidecar/sessions/store/records/index.ts";
import { valkeyOpener, type ValkeySettings } from "../../sidecar/sessions/relief/valkey-server.ts";
import type { StoreStatus } from "../../sidecar/sessions/store/relief-store.ts";
import type { ValkeyAddress } from "../../sidecar/sessions/store/valkey-clients.ts";
import { ValkeyStore } from "../../sidecar/sessions/store/valkey-store.ts";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import { skipUnless } from "../support/skip-unless.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import {
  hasValkey,
  startReplica,
  startSentinel,
  startValkey,
  startValkeyCluster,
  type ValkeyServer,
} from "../relief/valkey-servers.ts";

const components = { clock: realClock, wallClock: realWallClock, timers: realTimers };
const hashSeed = "0123456789abcdef";
const tag = "of anna ";
const expiresAtMs = Date.now() + 3_600_000;

function recordOf(low: number, rest: Partial<SessionRecord> = {}): SessionRecord {
  const version = { low, high: 7 };
  const value = Buffer.from(`version ${low}`);
  return {
    term: 1,
    firstVersion: version,
    version,
    expiresAtMs,
    hardExpiresAtMs: expiresAtMs,
    value,
    ...rest,
  };
}

function addressOf(where: Partial<ValkeyAddress> & { port: number }): ValkeyAddress {
  return { host: "127.0.0.1", tls: undefined, isCluster: false, masterName: undefined, ...where };
}

/** The store as a relief pod uses it. Its calls reject if they fail. */
function recordsIn(valkey: ValkeyStore, onStatus: (status: StoreStatus) => void) {
  const external = new ExternalStore(
    valkey,
    { tier: "web", hashSeed, onStatus },
    { ...components, logger: silentLogger },
  );
  onTestFinished(() => external.close());
  return {
    clock: valkey.clock,
    async load(key: string) {
      const response = await external.request({ type: "load", key });
      if (response.type !== "loaded") throw new Error("the load failed");
      return response.record;
    },
    async store(entry: Entry, over: SessionRecord | undefined) {
      const response = await external.request({ type: "store", entry, over });
      if (response.type !== "stored") throw new Error("the write failed");
      return response.result;
    },
    async searchedPolicy() {
      const response = await external.request({ type: "search", tag });
      if (response.type !== "keys") throw new Error("the search failed");
      return response.evictionPolicy;
    },
  };
}

async function openStore(where: Partial<ValkeyAddress> & { port: number }, aheadMs = 0) {
  const statuses: StoreStatus[] = [];
  const wallClock = { nowEpochMs: () => Date.now() + aheadMs };
  const valkey = new ValkeyStore("web", addressOf(where), { ...components, wallClock });
  const store = recordsIn(valkey, (status) => statuses.push(status));
  /** @returns the `runId`, once it can be used and is not `former`. */
  const usable = (former?: string): Promise<string> =>
    eventually(() => {
      const { runId, problem } = statuses.at(-1) ?? {};
      return problem === undefined && runId !== former && runId;
    });
  const unusable = (reason: string): Promise<StoreStatus> =>
    eventually(() => statuses.at(-1)?.problem?.includes(reason) === true && statuses.at(-1));
  return { store, statuses, usable, unusable, runId: await usable() };
}

const withRedis = skipUnless(hasValkey(), "needs redis-server");

withRedis("the store contract", () => {
  let server: ValkeyServer;
  beforeAll(async () => void (server = await startValkey([], { onEnd: () => undefined })));
  afterAll(() => server.kill());
  const open = () => new ValkeyStore("web", addressOf({ port: server.port }), components);
  test.each(storeContract(open).map(({ name, run }) => [name, run]))("%s", (_name, run) => run());
});

withRedis("a write to Valkey", () => {
  test("takes effect only over the term, version and expiry that were read", async () => {
    const { store } = await openStore(await startValkey());
    const first = recordOf(1, { tags: [tag] });
    expect(await store.store(["ann", recordOf(2)], first)).toBe("rejected");
    expect(await store.load("ann")).toBeUndefined();
    expect(await store.store(["ann", { ...first, formerTags: ["of bea  "] }], undefined)).toBe(
      "stored",
    );
    const others = [
      { term: 2 },
      { version: { low: 9, high: 7 } },
      { expiresAtMs: expiresAtMs - 1 },
    ];
    for (const over of [undefined, ...others.map((it) => ({ ...first, ...it }))]) {
      expect(await store.store(["ann", recordOf(2)], over)).toBe("rejected");
    }
    expect(await store.store(["ann", recordOf(3)], await store.load("ann"))).toBe("stored");
    expect(await store.load("ann")).toMatchObject(recordOf(3));
  });

  test("to a full server is refused, unless it is a touch or a sign-out", async () => {
    const { port, client } = await startValkey();
    const { store } = await openStore({ port });
    const session = recordOf(1, { tags: [tag] });
    await store.store(["ann", session], undefined);
    await client.config("SET", "maxmemory", "1");
    expect(await store.store(["bea", recordOf(1)], undefined)).toBe("full");
    expect(await store.store(["ann", recordOf(2, { tags: ["another "] })], session)).toBe("full");
    const touched = { ...session, term: 2, expiresAtMs: expiresAtMs + 1_000 };
    expect(await store.store(["ann", touched], session)).toBe("stored");
    const tombstone = recordOf(2, { value: undefined, isRevoked: true });
    expect(await store.store(["ann", tombstone], touched)).toBe("stored");
    // A pod that starts now can use it too.
    await openStore({ port });
  });

  test("lists a key under its tag for as long as a touch has extended its maximum age", async () => {
    const server = await startValkey();
    const { store } = await openStore(server);
    const first = recordOf(1, { tags: [tag] });
    await store.store(["ann", first], undefined);
    const endMs = expiresAtMs + 30 * 86_400_000;
    await store.store(["ann", { ...first, expiresAtMs: endMs, hardExpiresAtMs: endMs }], first);
    const [index = ""] = await server.client.keys("*tag*");
    expect(Date.now() + (await server.client.pttl(index))).toBeGreaterThan(endMs);
  });

  test("removes keys whose time is over from an index, which expires with its last", async () => {
    const { port, client } = await startValkey();
    const { store } = await openStore({ port });
    await store.store(["bea", recordOf(1, { tags: [tag] })], undefined);
    const over = recordOf(1, { tags: [tag], expiresAtMs: 1, hardExpiresAtMs: 1 });
    await store.store(["cleo", over], undefined);
    await store.store(["ann", recordOf(1, { tags: [tag] })], undefined);
    await store.store(["bea", over], undefined);
    const [index = ""] = await client.keys("*:tag:*");
    expect(await client.zcard(index)).toBe(2);
    expect(Math.round((await client.pttl(index)) / 3_600_000)).toBe(1);
  });

  test("is not acknowledged once the replica is gone, since it may have been promoted", async () => {
    const master = await startValkey();
    const replica = await startReplica(master);
    const { store, unusable, runId } = await openStore(master);
    expect(await store.store(["ann", recordOf(1)], undefined)).toBe("stored");
    await replica.kill();
    expect(await store.store(["bea", recordOf(1)], undefined)).not.toBe("stored");
    expect(await unusable("its replica is gone")).toMatchObject({ runId });
    expect(await store.store(["ann", recordOf(2)], recordOf(1))).toBe("rejected");
    // A read in a new term needs this.
    expect(await store.store(["ann", recordOf(1, { term: 2 })], recordOf(1))).toBe("stored");
  });
});

withRedis("a connection to Valkey", () => {
  test("reports a server that is down, and its new run_id when it is back", async () => {
    const server = await startValkey();
    const { store, usable, unusable, runId } = await openStore(server);
    await server.kill();
    await expect(store.load("ann")).rejects.toThrow();
    expect((await unusable("ECONNREFUSED")).runId).toBeUndefined();
    await startValkey([], { port: server.port });
    await usable(runId);
    expect(await store.load("ann")).toBeUndefined();
  });

  test("does not use a server that refuses writes", async () => {
    const { port, client } = await startValkey();
    const { usable, unusable } = await openStore({ port });
    await client.config("SET", "min-replicas-to-write", "1");
    expect((await unusable("NOREPLICAS")).runId).toBeUndefined();
    await client.config("SET", "min-replicas-to-write", "0");
    await usable();
  });

  test("uses the server's clock", async () => {
    const hourMs = 3_600_000;
    const { store } = await openStore(await startValkey(), hourMs);
    expect(Math.round(Math.abs(store.clock.nowEpochMs() - Date.now()) / hourMs)).toBe(0);
  });

  test("is replaced when a firewall silently drops it", async () => {
    const { port } = await startValkey();
    const proxy = await TcpProxy.open({ host: "127.0.0.1", port });
    onTestFinished(() => proxy.close());
    const { store, usable, unusable } = await openStore({ port: proxy.port });
    proxy.freezeExisting();
    await unusable("cannot be used");
    await usable();
    expect(await store.load("ann")).toBeUndefined();
  });

  test("leaves a master that the sentinel has replaced, although it still serves", async () => {
    const master = await startValkey();
    await startReplica(master);
    const sentinel = await startSentinel(master, 1);
    const { usable, runId, statuses } = await openStore({
      port: sentinel.port,
      masterName: "shop",
    });
    // As in a partition, the sentinel cannot demote it.
    await master.client.call("ACL", "SETUSER", "default", "-slaveof", "-replicaof");
    await eventually(() => sentinel.client.call("SENTINEL", "FAILOVER", "shop"));
    const { length: checks } = statuses;
    await usable(runId);
    // Checks are 500 ms apart at least, and a slow machine only makes them fewer.
    expect(statuses.length - checks).toBeLessThan(12);
    expect(await master.client.info("replication")).toContain("role:master");
  });

  test("follows the failover of a cluster's master", async () => {
    const [first, second] = await startValkeyCluster();
    const { store, usable, runId } = await openStore({ port: first?.port ?? 0, isCluster: true });
    const keys = Array.from({ length: 30 }, (_, index) => `key ${index}`);
    await Promise.all(keys.map((key) => store.store([key, recordOf(1)], undefined)));
    await second?.kill();
    const records = await eventually(() => Promise.all(keys.map((key) => store.load(key))));
    expect(records).not.toContain(undefined);
    await usable(runId);
  });
});

withRedis("the eviction policy of Valkey", () => {
  const evicting = ["--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lfu"];

  test("is named by the first search after a change, unless nothing can be evicted", async () => {
    const { port, client } = await startValkey();
    const { store } = await openStore({ port });
    for (const [setting, value, named] of [
      ["maxmemory-policy", "volatile-lru", undefined],
      ["maxmemory", "100mb", "volatile-lru"],
      ["maxmemory-policy", "noeviction", undefined],
    ] as const) {
      await client.config("SET", setting, value);
      expect(await store.searchedPolicy(), `${setting} ${value}`).toBe(named);
    }
  });

  test("is trusted if the server hides it", async () => {
    const { port, client } = await startValkey(evicting);
    await client.call("ACL", "SETUSER", "default", "-info", "+info|server", "+info|replication");
    const { store } = await openStore({ port });
    expect(await store.searchedPolicy()).toBeUndefined();
  });

  test("is that of the master that a sentinel names", async () => {
    const { port } = await startSentinel(await startValkey(evicting), 0);
    const { store } = await openStore({ port, masterName: "shop" });
    expect(await store.searchedPolicy()).toBe("allkeys-lfu");
  });

  test("is named if any one master of a cluster may evict", async () => {
    const servers = await startValkeyCluster();
    const { store } = await openStore({ port: servers[0]?.port ?? 0, isCluster: true });
    for (const { client } of servers.slice(0, 3)) {
      await client.config("SET", "maxmemory", "100mb", "maxmemory-policy", "allkeys-lfu");
      expect(await store.searchedPolicy()).toBe("allkeys-lfu");
      await client.config("SET", "maxmemory", "0");
    }
  });
});

/** @returns the arguments for a further port with TLS, and a Secret that has the certificate. */
function tlsSetup(names = "IP:127.0.0.1") {
  const secrets = temporaryFolder();
  const certificate = join(secrets, "ca.crt");
  const key = join(secrets, "key");
  const subject = ["-subj", "/CN=valkey", "-addext", `subjectAltName=${names}`];
  const files = ["-nodes", "-keyout", key, "-out", certificate];
  execFileSync("openssl", ["req", "-x509", "-newkey", "rsa:2048", ...subject, ...files], {
    stdio: "ignore",
  });
  const argsFor = (port: number): string[] =>
    `--tls-port ${port} --tls-auth-clients no --tls-replication yes --tls-key-file ${key}`
      .split(" ")
      .concat("--tls-cert-file", certificate, "--tls-ca-cert-file", certificate);
  return { secrets, argsFor };
}

function statusesOf(settings: ValkeySettings, secrets: string): readonly StoreStatus[] {
  const statuses: StoreStatus[] = [];
  const store = valkeyOpener(settings, secrets, components)("web");
  store.watch((status) => statuses.push(status));
  onTestFinished(() => store.close());
  return statuses;
}

withRedis("Valkey with TLS", () => {
  test("the password of a Secret is sent only to the address in that Secret", async () => {
    const { secrets, argsFor } = tlsSetup();
    const port = await reservePort();
    const { client } = await startValkey(argsFor(port));
    await client.config("SET", "requirepass", "sesame");
    const settings = { address: `valkeys://127.0.0.1:${port}`, cluster: false };
    writeFileSync(join(secrets, "password"), "sesame\n");
    writeFileSync(join(secrets, "address"), "valkeys://of.another:6379\n");
    const without = statusesOf(settings, secrets);
    await eventually(() => without.at(-1)?.problem?.includes("NOAUTH"));
    writeFileSync(join(secrets, "address"), `${settings.address}\n`);
    const withPassword = statusesOf(settings, secrets);
    await eventually(() => withPassword.at(-1)?.runId);
  });

  /** A cluster of one node. @returns its settings, and the Secret with its certificate. */
  async function startTlsCluster(names: string, announced: "hostname" | "ip") {
    const { secrets, argsFor } = tlsSetup(names);
    const [port, busPort] = [await reservePort(), await reservePort()];
    const more =
      `--cluster-enabled yes --tls-cluster yes --cluster-port ${busPort} --cluster-announce-ip ` +
      `127.0.0.1 --cluster-announce-hostname localhost --cluster-preferred-endpoint-type ${announced}`;
    const { client } = await startValkey([...argsFor(port), ...more.split(" ")]);
    await client.call("CLUSTER", "ADDSLOTSRANGE", "0", "16383");
    return { settings: { address: `valkeys://localhost:${port}`, cluster: true }, secrets };
  }

  test.each([
    ["DNS:localhost", "hostname"],
    ["DNS:localhost", "ip"],
    ["IP:127.0.0.1", "ip"],
  ] as const)(
    "a cluster works with a certificate for %s, if it announces its %s",
    async (names, announced) => {
      const { settings, secrets } = await startTlsCluster(names, announced);
      const statuses = statusesOf(settings, secrets);
      await eventually(() => statuses.at(-1)?.runId);
    },
  );

  test("a cluster's certificate is named if it is untrusted or for another host", async () => {
    const { settings, secrets } = await startTlsCluster("DNS:other.example", "hostname");
    for (const [folder, says] of [
      [temporaryFolder(), "self-signed certificate"],
      [secrets, "does not match certificate"],
    ] as const) {
      const statuses = statusesOf(settings, folder);
      await eventually(() => statuses.filter((it) => it.problem?.includes(says)).length > 3);
      expect(statuses.filter(({ runId }) => runId !== undefined)).toEqual([]);
    }
  });

  test.each([{}, { cluster: true }, { sentinel: "shop" }])(
    "%j sends the server name",
    async (kind) => {
      const { secrets } = tlsSetup("DNS:localhost");
      const [cert, key] = ["ca.crt", "key"].map((it) => readFileSync(join(secrets, it)));
      const port = await reservePort();
      const server = createServer({ cert, key }, (socket) => socket.destroy()).listen(
        port,
        "127.0.0.1",
      );
      onTestFinished(() => void server.close());
      statusesOf({ address: `valkeys://localhost:${port}`, cluster: false, ...kind }, secrets);
      const names: unknown[] = [];
      server.on("secureConnection", ({ servername }) => names.push(servername));
      await eventually(() => names.length > 3);
      expect(new Set(names)).toEqual(new Set(["localhost"]));
    },
  );

  test("connections to a sentinel and to its master are both encrypted", async () => {
    const { secrets, argsFor } = tlsSetup();
    const masterPort = await reservePort();
    const port = await reservePort();
    await startValkey(argsFor(masterPort));
    const sentinel = `sentinel monitor shop 127.0.0.1 ${masterPort} 1\n`;
    await startValkey(argsFor(port), { sentinel });
    const settings = { address: `valkeys://127.0.0.1:${port}`, cluster: false, sentinel: "shop" };
    const statuses = statusesOf(settings, secrets);
    await eventually(() => statuses.at(-1)?.runId);
    const untrusted = statusesOf(settings, temporaryFolder());
    await eventually(() => untrusted.at(-1)?.problem?.includes("self-signed certificate"));
  });
});

withRedis("a sentinel", () => {
  const acl = ["ACL", "SETUSER", "shop", "on", ">sesame", "~*", "&*", "+@all"] as const;

  test.each([
    ["has the server's password", undefined, "requirepass sesame"],
    ["has the server's user", "shop", "user default off\nuser shop on >sesame &* +@all"],
    ["is open, although the server has a user", "shop", ""],
  ])("that %s is used", async (_name, username, lines) => {
    const master = await startValkey();
    await master.client.call(...acl);
    await master.client.config("SET", "requirepass", "sesame");
    const sentinel = `sentinel monitor shop 127.0.0.1 ${master.port} 1\n${lines}\n`;
    const credentials = lines === "" ? {} : { username, password: "sesame" };
    const { port } = await startValkey([], { sentinel, credentials });
    const { store } = await openStore({ port, masterName: "shop", username, password: "sesame" });
    expect(await store.store(["ann", recordOf(1)], undefined)).toBe("stored");
  });
});
