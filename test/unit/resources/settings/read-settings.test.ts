/** Tests the limits, defaults and error messages of settings from manifests and programs. */
import { describe, expect, test } from "vitest";
import {
  capabilitySettings,
  demandSettings,
  readSettings,
  sessionTierSettings,
  type Settings,
  pickSettings,
} from "../../../../resources/settings/index.ts";

/** @returns the settings, or why they are refused. */
function read<T>(settings: Settings<T>, written: unknown, form: "manifest" | "options") {
  const result = readSettings(settings, written, form);
  return result.ok ? result.value : result.problem;
}

const demandDefaults = {
  desiredProviders: 1,
  maxProviders: 10,
  lease: { durationMs: 45_000, maxRuntimeMs: 600_000 },
  retry: { maxAttempts: 35, backoff: { initialMs: 200, maxMs: 600_000, factor: 2 } },
  store: "memory",
  queue: { maxJobs: 100_000, maxBytes: 268_435_456, overflow: "refuse" },
  deadLetter: { maxAgeMs: 7 * 86_400_000 },
  retention: {
    maxBytes: 67_108_864,
    maxAgeMs: 3_600_000,
    keys: { maxAgeMs: 86_400_000 },
  },
  schedules: [],
  paused: false,
};

describe.each(["manifest", "options"] as const)("settings in %s form", (form) => {
  test("get all defaults when empty, and omit fields that have no default", () => {
    expect(read(demandSettings, {}, form)).toStrictEqual(demandDefaults);
    expect(read(capabilitySettings, {}, form)).toStrictEqual({ concurrency: 1, maxDemands: 8 });
    expect(read(sessionTierSettings, {}, form)).toStrictEqual({
      indexes: [],
      maxStalenessMs: 0,
      table: { entryCount: 10_000, entrySizeBytes: 1_024 },
      ttl: {},
    });
  });

  test("treat null, YAML's empty value, as omitted", () => {
    const written = { maxProviders: null, lease: null, queue: { maxJobs: null } };
    expect(read(demandSettings, written, form)).toStrictEqual(demandDefaults);
    expect(read(capabilitySettings, { deliver: null }, form)).not.toHaveProperty("deliver");
  });

  test("ignore unknown fields and report their paths", () => {
    const written = { colour: 1, queue: { maxJobs: 7, shape: {} } };
    expect(readSettings(demandSettings, written, form)).toEqual({
      ok: true,
      value: { ...demandDefaults, queue: { ...demandDefaults.queue, maxJobs: 7 } },
      ignored: ["colour", "queue.shape"],
    });
  });

  test.each([
    ["text", "what is written is not a record"],
    [[], "what is written is not a record"],
    [{ queue: 5 }, "queue is not a record"],
    [{ retry: { backoff: [] } }, "retry.backoff is not a record"],
  ])("refuse %j", (written, problem) => {
    expect(read(demandSettings, written, form)).toBe(problem);
  });

  test.each([
    [{ desiredProviders: 0 }, "desiredProviders is 0; it must be a whole number from 1 to 1000"],
    [{ desiredProviders: 1.5 }, "desiredProviders is 1.5; it must be a whole number"],
    [{ maxProviders: 1_001 }, "maxProviders is 1001; it must be a whole number from 1 to 1000"],
    [{ maxProviders: "5" }, 'maxProviders is "5"; it must be a whole number'],
    [{ retry: { maxAttempts: 0 } }, "retry.maxAttempts is 0"],
    [{ retry: { maxAttempts: 101 } }, "retry.maxAttempts is 101; it must be a whole number from 1"],
    [{ retry: { backoff: { factor: 0.5 } } }, "factor is 0.5; it must be a number from 1 to 10"],
    [{ retry: { backoff: { factor: 10.1 } } }, "factor is 10.1; it must be a number from 1 to 10"],
    [{ queue: { maxJobs: 0 } }, "queue.maxJobs is 0; it must be a whole number from 1 to 1000000"],
    [{ queue: { maxJobs: 1.5 } }, "queue.maxJobs is 1.5"],
    [
      { queue: { maxBytes: Number.NaN } },
      "queue.maxBytes is NaN; it must be a whole number from 1",
    ],
    [{ queue: { overflow: "drop" } }, 'queue.overflow is "drop"; it must be refuse or wait'],
    [{ deadLetter: { maxJobs: -1 } }, "deadLetter.maxJobs is -1"],
    [{ retention: { maxJobs: 1_000_001 } }, "retention.maxJobs is 1000001"],
    [{ paused: "no" }, 'paused is "no"; it must be true or false'],
  ])("refuse a Demand of %j, naming field, value and limit", (written, says) => {
    expect(read(demandSettings, written, form)).toContain(says);
  });

  test.each([
    [{ concurrency: 0 }, "concurrency is 0; it must be a whole number from 1 to 1000"],
    [{ concurrency: 1_001 }, "concurrency is 1001"],
    [{ maxDemands: 0 }, "maxDemands is 0"],
    [{ maxDemands: 1_001 }, "maxDemands is 1001; it must be a whole number from 1 to 1000"],
    [{ deliver: {} }, "deliver.port is missing"],
    [{ deliver: { port: 65_536 } }, "deliver.port is 65536; it must be a whole number from 1 to"],
    [{ deliver: { port: 1, path: "x" } }, 'deliver.path is "x"; it must be a text of ^\\/'],
    [{ deliver: { port: 1, readyPath: "x" } }, 'deliver.readyPath is "x"'],
    [{ deliver: { port: 1, path: `/${"x".repeat(1_024)}` } }, "x…; it must be a text of"],
  ])("refuse a Capability of %j, naming field, value and limit", (written, says) => {
    expect(read(capabilitySettings, written, form)).toContain(says);
  });

  test.each([
    [{ table: { entryCount: 0 } }, "table.entryCount is 0"],
    [{ table: { entryCount: 67_108_865 } }, "table.entryCount is 67108865"],
    [{ table: { entrySizeBytes: 63 } }, "table.entrySizeBytes is 63"],
    [{ table: { entrySizeBytes: 1_048_577 } }, "table.entrySizeBytes is 1048577"],
    [{ table: { hashSeed: "5f" } }, 'table.hashSeed is "5f"; it must be a text of'],
  ])("refuse a SessionTier of %j, naming field, value and limit", (written, says) => {
    expect(read(sessionTierSettings, written, form)).toContain(says);
  });
});

describe("durations and sizes in settings", () => {
  const hourMs = 3_600_000;
  const dayMs = 24 * hourMs;
  /** Edges of each, in the form of options and of a manifest. */
  const ranges = [
    ["lease", "duration", [1_000, hourMs], ["1s", "1h"], ["999ms", "1h1ms"]],
    ["lease", "maxRuntime", [1_000, dayMs], ["1s", "24h"], ["999ms", "24h1ms"]],
    ["lease", "progressTimeout", [1_000, dayMs], ["1s", "24h"], ["999ms", "24h1ms"]],
    ["deadLetter", "maxAge", [1_000, 30 * dayMs], ["1s", "720h"], ["999ms", "720h1ms"]],
    ["retention", "maxAge", [1_000, 30 * dayMs], ["1s", "720h"], ["999ms", "720h1ms"]],
    ["queue", "maxBytes", [1_024, 2 ** 34], ["1Ki", "16Gi"], ["1023", "17179869185"]],
    ["retention", "maxBytes", [1_024, 2 ** 34], ["1Ki", "16Gi"], ["1023", "17179869185"]],
  ] as const;

  test.each(ranges)(
    "%s.%s is accepted within its limits and refused beyond them",
    (group, name, ...bounds) => {
      const [edges, texts, beyond] = bounds;
      const key = name === "maxBytes" ? name : `${name}Ms`;
      for (const [index, edge] of edges.entries()) {
        const expected = { [group]: { [key]: edge } };
        expect(read(demandSettings, { [group]: { [key]: edge } }, "options")).toMatchObject(
          expected,
        );
        const written = { [group]: { [name]: texts[index] } };
        expect(read(demandSettings, written, "manifest")).toMatchObject(expected);
        const refused = { [group]: { [name]: beyond[index] } };
        expect(read(demandSettings, refused, "manifest")).toContain(`${group}.${name} is "`);
      }
      for (const edge of [edges[0] - 1, edges[1] + 1, edges[0] + 0.5, Number.NaN]) {
        const problem = read(demandSettings, { [group]: { [key]: edge } }, "options");
        expect(problem).toMatch(
          `${group}.${key} is ${String(edge)}; it must be a whole number from`,
        );
      }
    },
  );

  test("a session's idle timeout of zero is refused", () => {
    const problem = read(sessionTierSettings, { ttl: { idle: "0s" } }, "manifest");
    expect(problem).toBe('ttl.idle is "0s"; it must be a duration such as 5s, from 1s to 8760h');
    expect(read(sessionTierSettings, { ttl: { idleMs: 0 } }, "options")).toMatch(
      /^ttl.idleMs is 0/,
    );
  });

  test.each([5_000, "5", "soon", "1d"])("%j is not a duration in a manifest", (duration) => {
    expect(read(demandSettings, { lease: { duration } }, "manifest")).toBe(
      `lease.duration is ${JSON.stringify(duration)}; it must be a duration such as 5s, from 1s to 1h`,
    );
  });

  test("options do not accept strings with units", () => {
    const written = { lease: { durationMs: "5s" } };
    expect(read(demandSettings, written, "options")).toMatch(/^lease.durationMs is "5s"/);
  });
});

test("a manifest's capitalized enum values map to lower case, and options refuse them", () => {
  const written = { queue: { overflow: "Wait" } };
  expect(read(demandSettings, written, "manifest")).toMatchObject({ queue: { overflow: "wait" } });
  expect(read(demandSettings, written, "options")).toMatch(/^queue.overflow is "Wait"/);
});

describe("a field that must be at least another field", () => {
  test("is raised to that field's value when it is omitted", () => {
    const written = {
      desiredProviders: 20,
      lease: { progressTimeoutMs: 3_600_000 },
      retry: { backoff: { initialMs: 1_200_000 } },
    };
    expect(read(demandSettings, written, "options")).toMatchObject({
      maxProviders: 20,
      lease: { maxRuntimeMs: 3_600_000 },
      retry: { backoff: { maxMs: 1_200_000 } },
    });
  });

  test.each([
    [
      { desiredProviders: 5, maxProviders: 4 },
      "maxProviders is 4; it must be at least desiredProviders, 5",
    ],
    [
      { retry: { backoff: { initial: "500ms", max: "400ms" } } },
      'retry.backoff.max is "400ms"; it must be at least retry.backoff.initial, 500 ms',
    ],
    [
      { lease: { maxRuntime: "5s", progressTimeout: "6s" } },
      'lease.maxRuntime is "5s"; it must be at least lease.progressTimeout, 6000 ms',
    ],
  ])("is refused when it is set lower: %j", (written, problem) => {
    expect(read(demandSettings, written, "manifest")).toBe(problem);
  });

  test("is refused with the option names when it comes from options", () => {
    const written = { retry: { backoff: { initialMs: 500, maxMs: 400 } } };
    expect(read(demandSettings, written, "options")).toBe(
      "retry.backoff.maxMs is 400; it must be at least retry.backoff.initialMs, 500 ms",
    );
  });
});

test("pickSettings returns only the settings fields of a spec, unchanged", () => {
  const spec = {
    selector: { matchLabels: { app: "web" } },
    store: "Memory",
    queue: { maxBytes: "1Mi" },
    paused: true,
  };
  expect(pickSettings(demandSettings, spec)).toEqual({
    store: "Memory",
    queue: { maxBytes: "1Mi" },
    paused: true,
  });
});
