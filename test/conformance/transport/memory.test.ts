import { createMemoryHarness } from "./memory-harness.ts";
import { describeTransport } from "./suite.ts";

describeTransport("memory", () => createMemoryHarness());
// Chunks that cut every frame, and room before each write, as real raw connections have them.
describeTransport("memory, in small chunks", () =>
  createMemoryHarness({ chunkBytes: 701, headroomBytes: 16 }),
);
