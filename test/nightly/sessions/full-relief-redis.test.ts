import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { startRedisTier } from "../../relief/redis-tier.ts";
import { bulk, RespClient } from "../../support/resp-client.ts";
import { smallVolume } from "../../support/small-volume.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";

skipUnless(isRoot(), "needs root: it mounts a small volume")("a full relief pod", () => {
  test("refuses new keys with -OOM, which is logged and counted, and evicts none", async () => {
    const volume = smallVolume(4);
    const volumeOf = (name: string) => (name === "relief-0" ? volume : undefined);
    const { processes, front, close } = await startRedisTier({ fronts: 1, reliefs: 1, volumeOf });
    const client = await RespClient.open(front(0).socketPath);
    onTestFinished(async () => {
      client.close();
      await processes.end("relief-0", "SIGKILL");
      close();
    });
    const value = "v".repeat(1_000);
    let reply = "+OK\r\n";
    let count = 0;
    for (; reply === "+OK\r\n" && count < 10_000; count += 1) {
      reply = await client.send("SET", `key:${count}`, value);
    }
    expect(reply).toMatch(/^-OOM .*relief\.expansion\.memory/);
    const reads = Array.from({ length: count - 1 }, (_, index) => ["GETEX", `key:${index}`]);
    expect(new Set(await client.pipeline(reads))).toEqual(new Set([bulk(value)]));
    const changes = [
      ["SET", "key:0", "b"],
      ["EXPIRE", "key:1", 60],
      ["DEL", "key:2", "missing"],
    ];
    expect(await client.pipeline(changes)).toEqual(["+OK\r\n", ":1\r\n", ":1\r\n"]);
    expect(await processes.metricsOf("web-0")).toContain(
      'refused_commands_total{tier="web",command="SET",reason="full"} 1',
    );
    expect(readFileSync(processes.logFile, "utf8")).toContain("the relief pods are full");
  });
});
