import { describe, expect, test } from "vitest";
import { availableMemory } from "../../../../../sidecar/sessions/shm/available-memory.ts";

const from = (files: Readonly<Record<string, string>>) => availableMemory((path) => files[path]);

describe("available memory under cgroup v2", () => {
  const files = {
    "/proc/self/cgroup": "0::/pods/one\n",
    "/sys/fs/cgroup/pods/one/memory.max": "1000\n",
    "/sys/fs/cgroup/pods/one/memory.current": "700\n",
    "/sys/fs/cgroup/pods/one/memory.stat": "anon 500\ninactive_file 50\nactive_file 9\n",
  };

  test("is the unused memory plus the reclaimable page cache", () => {
    expect(from(files)).toBe(350);
  });

  test("respects a stricter limit of a parent cgroup", () => {
    const above = {
      "/sys/fs/cgroup/pods/memory.max": "100",
      "/sys/fs/cgroup/pods/memory.current": "90",
    };
    expect(from({ ...files, ...above })).toBe(10);
  });

  test("is infinite without a limit", () => {
    expect(from({ ...files, "/sys/fs/cgroup/pods/one/memory.max": "max\n" })).toBe(Infinity);
  });

  test("is read from the mount's root if the container cannot see its own cgroup path", () => {
    const own = { "/sys/fs/cgroup/memory.max": "500", "/sys/fs/cgroup/memory.current": "100" };
    expect(from({ "/proc/self/cgroup": "0::/../../x\n", ...own })).toBe(400);
  });
});

test("available memory under cgroup v1 is read from its files, where a huge limit means none", () => {
  const folder = "/sys/fs/cgroup/memory/pods";
  const files = {
    "/proc/self/cgroup": "5:cpu,cpuacct:/pods\n4:memory:/pods\n0::/\n",
    [`${folder}/memory.limit_in_bytes`]: "1000",
    [`${folder}/memory.usage_in_bytes`]: "900",
    [`${folder}/memory.stat`]: "inactive_file 1\ntotal_inactive_file 20\n",
  };
  expect(from(files)).toBe(120);
  expect(from({ ...files, [`${folder}/memory.limit_in_bytes`]: "9223372036854771712" })).toBe(
    Infinity,
  );
});

test("available memory is infinite on a system without cgroups", () => {
  expect(from({})).toBe(Infinity);
});
